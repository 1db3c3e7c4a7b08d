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

    /** What a history shows: the rules broken, and how often each was put to the test. */
    public record Verdict(List<Finding> findings, Map<Rule, Integer> tries) {
        public boolean breaks(Rule rule) {
            return findings.stream().anyMatch(f -> f.rule() == rule);
        }
    }

    /**
     * Judges a history.
     *
     * @param freedWithin as declared, in nanoseconds
     */
    public static Verdict check(History history, LongUnaryOperator freedWithin, boolean quarantines) {
        return check(history, freedWithin, quarantines, fault -> false, Duration.ZERO);
    }

    /**
     * Judges a history with faults: what a fault touched may end as late as a lease that begins at the end of the fault, and
     * a refusal while one lasts needs no excuse.
     *
     * @param forgets whether the store may know again what had ended before this fault, or no more what it granted
     * @param grace how much later may be carried out what was on its way at the end of the fault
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
        new ResourceChecks(context).check();
        for (String failure : history.failures()) {
            context.report(Rule.R0_4, failure);
        }
        context.findings.addAll(history.seen());
        history.tries().forEach((rule, many) -> context.tries.merge(rule, many, Integer::sum));
        return new Verdict(context.findings, context.tries);
    }
}
