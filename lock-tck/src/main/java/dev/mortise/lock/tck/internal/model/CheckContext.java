package dev.mortise.lock.tck.internal.model;

import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import dev.mortise.lock.tck.internal.model.History.Finding;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.LongUnaryOperator;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** The state that the checks of one history share: its events, the claims reconstructed so far, and the findings. */
final class CheckContext {
    final List<Event> events;
    final LongUnaryOperator freedWithin;
    final Map<Integer, ClaimState> claims = new LinkedHashMap<>();
    final Map<String, List<ClaimState>> byName = new LinkedHashMap<>();
    final List<Event> holdUps;
    final List<Event> faults;

    final List<Finding> findings = new ArrayList<>();
    final Map<Rule, Integer> tries = new EnumMap<>(Rule.class);

    /** The call that is being checked. */
    @Nullable
    Event current;

    CheckContext(List<Event> events, LongUnaryOperator freedWithin) {
        this.events = events;
        this.holdUps = events.stream().filter(e -> e.op() == Op.HOLD_UP).toList();
        this.faults = events.stream().filter(e -> e.op() == Op.FAULT).toList();
        // Add a margin for clock drift.
        this.freedWithin = leaseNanos -> {
            long freed = freedWithin.applyAsLong(leaseNanos);
            return freed + Event.margin(freed);
        };
    }

    void report(Rule rule, String what) {
        findings.add(new Finding(rule, what, "", current));
    }

    void tried(Rule... rules) {
        for (Rule rule : rules) {
            tries.merge(rule, 1, Integer::sum);
        }
    }

    static Predicate<Event> on(ClaimState claim, Op... ops) {
        return e -> e.name().equals(claim.first.name()) && List.of(ops).contains(e.op());
    }

    boolean anyBetween(long from, long to, Predicate<Event> which) {
        for (Event e : events) {
            if (e.invoked() >= from && e.invoked() <= to && which.test(e)) {
                return true;
            }
        }
        return false;
    }

    /** The earliest time at which a call can have executed: its start, or the end of a hold-up that blocked it. */
    long earliestExecution(Event e) {
        long earliest = e.invoked();
        for (Event hold : holdUps) {
            boolean waited = e.invoked() >= hold.invoked() && e.returned() >= hold.returned();
            if (waited && hold.name().equals(e.name())) {
                earliest = Math.max(earliest, hold.returned());
            }
        }
        return earliest;
    }

    /** Whether the claim may have been live when the call started, but had ended before the call executed. */
    boolean endedMeanwhile(ClaimState claim, Event e) {
        return claim.possibleEnd >= e.invoked() && claim.possibleEnd < earliestExecution(e);
    }

    /** Counts a test of rule 3.8 if the request started before the claim ended and got a response. */
    void countHeldUpRequest(ClaimState claim, Event e) {
        if (e.invoked() < claim.claimEnd && e.outcome() != Outcome.UNKNOWN) {
            tried(Rule.R3_8);
        }
    }

    static String ms(long nanos) {
        return String.format(Locale.ROOT, "%.3f ms", nanos / 1e6);
    }
}
