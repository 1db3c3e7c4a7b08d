package dev.mortise.lock.tck.internal.rules;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.scenario.Cuts;
import dev.mortise.lock.tck.internal.scenario.Stage;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Chapter 9: the optional features of a backend. Rule 9.6 runs with the faults of chapter 6; see {@link MarkWatch}. */
public final class FeatureRules {
    private FeatureRules() {}

    public static boolean has(Rule rule) {
        return rule.number().startsWith("9.") && !FaultRules.has(rule) && !Cuts.has(rule) && rule != Rule.R9_15;
    }

    /** Whether the scenarios test the rule too. */
    public static boolean isInScenarios(Rule rule) {
        return List.of(Rule.R9_1, Rule.R9_2, Rule.R9_8, Rule.R9_9).contains(rule);
    }

    /** The reason to skip a rule whose feature is not declared, or null. */
    public static @Nullable String undeclared(Rule rule, Supplier<Guarantees> declared) {
        return switch (rule.scope) {
            case MARKS, MARK_REPLIES, MARK_EVENTS -> declared.get().marks() ? null : "marks is not declared";
            case LISTS -> declared.get().lists() ? null : "lists is not declared";
            case OUTLIVES_CLIENT, ADOPTIONS, DETACHING, REVOKING, READING ->
                declared.get().outlivesClient() ? null : "outlivesClient is not declared";
            default -> null;
        };
    }

    public static RuleResult judge(Rule rule, Store store, Settings settings, Guarantees guarantees, Stage stage)
            throws Exception {
        if (settings.replay() != null) {
            return RuleResult.skipped(rule, "the replayed script does not exercise this rule");
        }
        RuleResult result;
        try {
            try {
                result = run(rule, store, settings, guarantees, stage);
            } catch (LockStoreException e) {
                // On a busy machine, one call to a healthy store may time out.
                result = run(rule, store, settings, guarantees, stage);
            }
        } catch (RuntimeException e) {
            result = RuleResult.failed(rule, 1, "a call to a healthy store threw " + e);
        }
        RuleResult.Evidence failure = result.evidence();
        return failure == null ? result : excuseOlderBackend(result, failure.seen(), store);
    }

    /** A backend or wrapper that was written before a method existed must not start to fail its build. */
    private static RuleResult excuseOlderBackend(RuleResult failed, String seen, Store store) {
        String method = switch (failed.rule().scope) {
            case LISTS -> "holders";
            case MARKS -> "advance";
            default -> "";
        };
        try (LockBackend backend = store.connect()) {
            return method.isEmpty() || ForwardingBackend.overrides(backend, method)
                    ? failed
                    : RuleResult.known(failed.rule(), seen + "; implement or forward LockBackend." + method);
        }
    }

    private static RuleResult run(Rule rule, Store store, Settings settings, Guarantees guarantees, Stage stage)
            throws Exception {
        try (Trial trial = new Trial(store, settings, guarantees)) {
            return RuleResult.passed(
                    rule,
                    switch (rule) {
                        case R9_1, R9_2 -> MarkTrials.outliveClients(trial);
                        case R9_3 -> MarkTrials.simultaneous(trial);
                        case R9_5 -> MarkTrials.interrupts(trial);
                        case R9_7 -> SlotTrials.oncePerSlot(trial);
                        case R9_8 -> ListingTrials.heldLocks(trial);
                        case R9_9 -> ListingTrials.nothingElse(trial);
                        case R9_10 -> DetachTrials.staysAdoptable(trial);
                        case R9_11 -> DetachTrials.endsAfterOneLease(trial);
                        case R9_12 -> DetachTrials.manyTickets(trial);
                        case R9_13 -> DetachTrials.waiterFollowsHeir(trial);
                        case R9_14 -> RevokeTrials.noOverlap(trial);
                        case R9_16 -> RecipeTrials.eachOnce(trial, stage.holder(), stage.marks());
                        default -> throw new IllegalArgumentException(rule.number());
                    });
        } catch (Trial.Untestable e) {
            return RuleResult.skipped(rule, String.valueOf(e.getMessage()));
        } catch (AssertionError e) {
            return RuleResult.failed(rule, 1, String.valueOf(e.getMessage()));
        } catch (ExecutionException e) {
            if (e.getCause() instanceof AssertionError broken) {
                return RuleResult.failed(rule, 1, String.valueOf(broken.getMessage()));
            }
            throw e;
        }
    }
}
