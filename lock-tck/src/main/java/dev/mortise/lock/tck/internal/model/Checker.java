package dev.mortise.lock.tck.internal.model;

import dev.mortise.lock.tck.internal.model.History.Finding;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.LongUnaryOperator;
import java.util.function.Predicate;

/**
 * Judges a history, as a pure function of the recorded times and responses. Tokens give the order, and a lease bounds how
 * long an unknown outcome matters, so no search is needed, unlike in a general linearizability checker.
 */
public final class Checker {
    private Checker() {}

    /** The rules that a history breaks, and how often it exercised each rule. */
    public record Verdict(List<Finding> findings, Map<Rule, Integer> tries) {
        public boolean breaks(Rule rule) {
            return findings.stream().anyMatch(f -> f.rule() == rule);
        }
    }

    /**
     * Judges a history without faults.
     *
     * @param freedWithin the backend's declared bound for each lease length, both in nanoseconds
     */
    public static Verdict check(History history, LongUnaryOperator freedWithin, boolean quarantines) {
        return check(history, freedWithin, quarantines, fault -> false, Duration.ZERO);
    }

    /**
     * Judges a history with faults. A claim that a fault affected may last as long as one granted at the end of the
     * fault, and a refusal during a fault needs no justification.
     *
     * @param forgets whether the named fault may make the store lose a grant or restore an ended claim
     * @param grace how long after the end of a fault a request in flight may still execute
     */
    public static Verdict check(
            History history,
            LongUnaryOperator freedWithin,
            boolean quarantines,
            Predicate<String> forgets,
            Duration grace) {
        CheckContext context = new CheckContext(history.events(), freedWithin);
        ExclusionChecks exclusion = new ExclusionChecks(context);
        new ClaimChecks(context, exclusion).check();
        context.byName.values().forEach(exclusion::check);
        context.byName.values().forEach(new TokenChecks(context)::check);
        new RefusalChecks(context, quarantines, forgets, grace.toNanos()).check();
        context.current = null;
        new ResourceChecks(context).check();
        for (String failure : history.failures()) {
            context.report(Rule.R0_4, failure);
        }
        context.findings.addAll(history.seen());
        history.tries().forEach((rule, many) -> context.tries.merge(rule, many, Integer::sum));
        return new Verdict(context.findings, context.tries);
    }
}
