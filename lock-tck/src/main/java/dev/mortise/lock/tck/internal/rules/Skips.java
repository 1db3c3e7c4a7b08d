package dev.mortise.lock.tck.internal.rules;

import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.plain.PlainStore;
import dev.mortise.lock.tck.internal.run.Clients;
import dev.mortise.lock.tck.internal.run.Findings;
import dev.mortise.lock.tck.internal.run.Settings;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Tells why a rule is not tested. */
public record Skips(Store store, Settings settings, Clients clients, Findings findings) {
    private static final String REPLAYED = "the replayed script does not exercise this rule";

    /** What keeps the rule's test from running, or null. */
    public @Nullable String obstacle(Rule rule, RuleTest.Method method) throws InterruptedException {
        Guarantees declared = clients.guarantees();
        String missing = switch (rule.scope) {
            case ALONE ->
                settings.alone() ? null : "a killed run would leave locks with the longest lease in a shared store";
            case MARKS, MARK_REPLIES, MARK_EVENTS -> declared.marks() ? null : "marks is not declared";
            case LISTS -> declared.lists() ? null : "lists is not declared";
            case OUTLIVES_CLIENT, ADOPTIONS, DETACHING, REVOKING, READING ->
                declared.outlivesClient() ? null : "outlivesClient is not declared";
            default -> null;
        };
        boolean needsFaults = switch (rule.scope) {
            case FAULTS, HOLD_UP, ADOPTIONS, MARK_REPLIES, EVENTS -> true;
            case ROUTINE -> rule != Rule.R8_3;
            default -> method == RuleTest.Method.FAULTS;
        };
        if (missing != null) {
            return missing;
        }
        if (needsFaults && !settings.alone() && !(store instanceof PlainStore)) {
            return "faults are not injected into a shared store";
        }
        if (!settings.runsTrials() && !RuleTest.isInShortRun(rule) && method != RuleTest.Method.FAULTS) {
            return REPLAYED;
        }
        return rule.scope == Rule.Scope.READING && !clients.stage().holder() ? "holder() is not implemented" : null;
    }

    /** Why no scenario has exercised the rule. {@code broken} is the most specific broken rule, if any. */
    public String untried(Rule rule, Optional<Rule> broken) {
        if (rule.scope == Rule.Scope.FAULTS && store.faults().isEmpty()) {
            return "this test setup cannot delay responses";
        }
        if (rule.scope == Rule.Scope.HOLD_UP && !findings.holdsUp()) {
            return "this test setup cannot make a request wait in the store";
        }
        if (rule == Rule.R4_7 && findings.tries(Rule.R4_4) > 0) {
            return "no refusal reported a remaining time, which is optional";
        }
        if (settings.replay() != null) {
            return REPLAYED;
        }
        return broken.map(first -> "rule " + first.number() + " must be fixed first")
                .orElse("the store or the machine was too slow for any test to exercise this rule; try"
                        + (settings.alone() ? " -Dmortise.tck.scale=4" : " again when they are less busy"));
    }
}
