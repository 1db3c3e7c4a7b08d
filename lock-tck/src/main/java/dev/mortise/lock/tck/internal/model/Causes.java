package dev.mortise.lock.tck.internal.model;

import dev.mortise.lock.tck.internal.model.Checker.Verdict;
import dev.mortise.lock.tck.internal.model.History.Finding;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;

/**
 * Orders broken rules by how closely they point to the bug. In each history, the rule that breaks first is the cause
 * and the later ones are its effects, so that rule gets a vote. Thread-safe.
 */
public final class Causes {
    /** The rules that many different bugs break, the most general last. */
    private static final List<Rule> GENERAL =
            List.of(Rule.R6_4, Rule.R5_5, Rule.R5_2, Rule.R5_1, Rule.R5_3, Rule.R1_2, Rule.R1_1, Rule.R5_6);

    private final Map<Rule, Integer> votes = new EnumMap<>(Rule.class);

    /**
     * Counts the violations of one history; {@code check} judges its beginnings.
     *
     * @param oneOfMany whether many scenarios resemble this one. They would outvote the others, so only a first vote counts
     */
    public synchronized void add(History history, Verdict whole, Function<History, Verdict> check, boolean oneOfMany) {
        if (whole.findings().isEmpty() || (oneOfMany && !votes.isEmpty())) {
            return;
        }
        List<Finding> first = whole.findings();
        for (Event last : history.events()) {
            List<Finding> found = check.apply(history.only(e -> e.invoked() <= last.returned())).findings().stream()
                    .filter(finding -> whole.breaks(finding.rule()) && weight(finding.rule()) > 0)
                    .toList();
            if (!found.isEmpty()) {
                first = found;
                break;
            }
        }
        first.stream().map(Finding::rule).distinct().forEach(rule -> votes.merge(rule, 1, Integer::sum));
    }

    /** Puts the most specific rule first. */
    public synchronized Comparator<Rule> order() {
        Map<Rule, Integer> counted = Map.copyOf(votes);
        return Comparator.<Rule>comparingInt(rule -> -counted.getOrDefault(rule, 0) * weight(rule))
                .thenComparingInt(GENERAL::indexOf)
                .thenComparing(Comparator.naturalOrder());
    }

    private static int weight(Rule rule) {
        return switch (rule) {
            // Any claim that lasts too long also reports too much remaining time.
            case R4_7 -> 0;
            // Most token bugs break this rule, so it is the cause only if nearly every violation does.
            case R5_5 -> 11;
            // This rule is broken together with either 2.4 or 4.4, which share the votes.
            case R1_2 -> 7;
            default -> GENERAL.contains(rule) ? 10 : 15;
        };
    }

    /** The most specific of the matching rules that a history has broken. */
    public synchronized Optional<Rule> first(Predicate<Rule> among) {
        return votes.keySet().stream().filter(among).min(order());
    }
}
