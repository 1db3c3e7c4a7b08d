package dev.mortise.lock.tck.internal.model;

import dev.mortise.lock.tck.internal.model.Checker.Verdict;
import dev.mortise.lock.tck.internal.model.History.Finding;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Orders broken rules by how closely they point to the bug. In each history, the rule that breaks first is the cause
 * and the later ones are its effects, so that rule gets a vote. Thread-safe.
 */
public final class Causes {
    /** The rules that many different bugs break, the most general last. */
    private static final List<Rule> GENERAL =
            List.of(Rule.R6_4, Rule.R5_5, Rule.R5_2, Rule.R5_1, Rule.R5_3, Rule.R1_2, Rule.R1_1, Rule.R5_6);

    private final Map<Rule, Integer> votes = new EnumMap<>(Rule.class);

    /** The basic rules that broke although no response was lost. They come before all others. */
    private final Set<Rule> basic = EnumSet.noneOf(Rule.class);

    /** The rules whose violation changed a claim, and did not only give a wrong result. */
    private final Set<Rule> harmful = EnumSet.noneOf(Rule.class);

    /**
     * Counts the violations of one history; {@code check} judges its beginnings.
     *
     * @param oneOfMany whether many scenarios resemble this one. They would outvote the others, so only a first vote counts
     * @param lossy whether the scenario loses a response or cuts a call
     */
    public synchronized void add(
            History history, Verdict whole, Function<History, Verdict> check, boolean oneOfMany, boolean lossy) {
        boolean hasBasic = !lossy && whole.findings().stream().anyMatch(finding -> isBasic(finding.rule()));
        if (whole.findings().isEmpty() || (oneOfMany && !(hasBasic ? basic : votes.keySet()).isEmpty())) {
            return;
        }
        Predicate<Finding> counts = finding -> whole.breaks(finding.rule()) && (!hasBasic || isBasic(finding.rule()));
        List<Finding> first = whole.findings().stream().filter(counts).toList();
        for (Finding finding : first) {
            Event call = finding.call();
            if (call != null && (call.op() == Event.Op.ACQUIRE || call.outcome() == Event.Outcome.REFUSED)) {
                harmful.add(finding.rule());
            }
            if (hasBasic) {
                basic.add(finding.rule());
            }
        }
        for (Event last : history.events()) {
            List<Finding> found = check.apply(history.only(e -> e.invoked() <= last.returned())).findings().stream()
                    .filter(finding -> counts.test(finding) && weight(finding.rule()) > 0)
                    .toList();
            if (!found.isEmpty()) {
                first = found;
                break;
            }
        }
        // Two holders that no other rule explains show that acquire itself grants a held lock.
        int many = first.stream().allMatch(finding -> finding.rule() == Rule.R1_1) ? 3 : 1;
        first.stream().map(Finding::rule).distinct().forEach(rule -> votes.merge(rule, many, Integer::sum));
    }

    /** Records that the dedicated test of this rule has failed. */
    public synchronized void addTrial(Rule rule) {
        if (isBasic(rule) && rule.compareTo(Rule.R0_4) >= 0) {
            basic.add(rule);
        }
    }

    /** Chapters 0 to 5, and the rules that explain their violations by an heir. */
    private static boolean isBasic(Rule rule) {
        return rule.number().matches("[0-5]\\..*|7\\.[1-5]");
    }

    /** Puts the most specific rule first. */
    public synchronized Comparator<Rule> order() {
        Map<Rule, Integer> counted = new EnumMap<>(votes);
        // A renewal that extends any owner's claim also tells a replaced holder that it is live.
        if (harmful.contains(Rule.R2_2)) {
            counted.merge(Rule.R2_2, counted.getOrDefault(Rule.R2_3, 0), Integer::sum);
        }
        // A release that always returns true only seems to end another owner's claim.
        if (!harmful.contains(Rule.R2_1) && counted.containsKey(Rule.R2_5)) {
            counted.merge(Rule.R2_5, counted.getOrDefault(Rule.R2_1, 0), Integer::sum);
        }
        Set<Rule> leading = Set.copyOf(basic);
        return Comparator.<Rule, Boolean>comparing(rule -> !leading.contains(rule))
                .thenComparingInt(rule -> -counted.getOrDefault(rule, 0) * weight(rule))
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

    /** The most specific of the matching rules that are broken, if a history has broken any. */
    public synchronized Optional<Rule> first(Predicate<Rule> among) {
        return Stream.concat(votes.keySet().stream(), basic.stream())
                .filter(rule -> !votes.isEmpty() && among.test(rule))
                .min(order());
    }
}
