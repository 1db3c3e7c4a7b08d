package dev.mortise.lock.tck.internal.model;

import static dev.mortise.lock.tck.internal.model.CheckContext.ms;
import static dev.mortise.lock.tck.internal.model.CheckContext.on;

import dev.mortise.lock.tck.internal.model.ClaimState.End;
import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** Checks that an acquire was refused only while the lock may have had a holder. */
final class RefusalChecks {
    private final CheckContext context;
    private final boolean quarantines;
    private final Predicate<String> forgets;
    private final long grace;

    RefusalChecks(CheckContext context, boolean quarantines, Predicate<String> forgets, long grace) {
        this.context = context;
        this.quarantines = quarantines;
        this.forgets = forgets;
        this.grace = grace;
    }

    /** Runs after the token checks, because it extends the possible interval of claims that a fault affected. */
    void check() {
        context.faults.forEach(this::extendAffectedClaims);
        checkRefusals();
    }

    /** Extends the possible interval of each claim that may have been live at the fault, or was requested during it. */
    private void extendAffectedClaims(Event fault) {
        boolean forgets = this.forgets.test(fault.name());
        for (ClaimState claim : context.claims.values()) {
            boolean before = claim.possibleEnd < fault.invoked();
            if (claim.first.invoked() >= fault.returned() || (before && !forgets)) {
                continue;
            }
            // An acquire without a response may reach the store after its own undo.
            boolean inFlight = claim.first.outcome() == Outcome.UNKNOWN && claim.first.returned() >= fault.invoked();
            long settled = confirmedEnd(claim, fault.returned());
            claim.possibleEnd = Math.max(
                    claim.possibleEnd,
                    inFlight || settled == Long.MAX_VALUE
                            ? fault.returned() + context.freedWithin.applyAsLong(claim.first.leaseNanos()) + grace
                            : settled);
        }
    }

    /** Returns when a call that started after this time confirmed the claim's end, or {@code Long.MAX_VALUE}. */
    private long confirmedEnd(ClaimState claim, long after) {
        for (Event e : context.events) {
            if (e.attempt() == claim.first.attempt() && e.invoked() >= after && e.outcome() != Outcome.UNKNOWN) {
                if (e.op() == Op.RELEASE || (e.op() == Op.RENEW && e.outcome() == Outcome.REFUSED)) {
                    return e.returned();
                }
            }
        }
        return Long.MAX_VALUE;
    }

    private boolean duringFault(Event e) {
        return context.faults.stream().anyMatch(f -> e.invoked() <= f.returned() && e.returned() >= f.invoked());
    }

    /** Checks that each refusal overlaps a claim that may have been live. */
    private void checkRefusals() {
        for (Event e : context.events) {
            context.current = e;
            if (e.op() == Op.ACQUIRE && e.outcome() == Outcome.DONE) {
                countFreedClaims(e, context.byName.getOrDefault(e.name(), List.of()));
            } else if (e.op() == Op.ACQUIRE && e.outcome() == Outcome.REFUSED && !duringFault(e)) {
                checkExcuse(e);
            }
        }
        for (Event e : context.events) {
            if (e.op() == Op.ACQUIRE && e.outcome() == Outcome.REFUSED && e.value() >= 0) {
                context.current = e;
                checkRemainingTime(e);
            }
        }
    }

    private void checkExcuse(Event e) {
        @Nullable ClaimState excuse = null;
        ClaimState latest = null;
        for (ClaimState claim : context.byName.getOrDefault(e.name(), List.of())) {
            if (claim.first.attempt() == e.attempt() || claim.first.invoked() > e.returned()) {
                continue;
            }
            if (context.endedMeanwhile(claim, e)) {
                context.countHeldUpRequest(claim, e);
            }
            if (claim.possibleEnd >= e.invoked()) {
                excuse = claim;
            } else if (latest == null
                    || (claim.end != End.REFUSED && claim.possibleEnd > latest.possibleEnd)
                    || latest.end == End.REFUSED) {
                latest = claim;
            }
        }
        context.tried(Rule.R1_2);
        if (excuse == null && !(quarantines && isQuarantined(e))) {
            reportUnexcusedRefusal(e, latest);
        }
    }

    private void checkRemainingTime(Event e) {
        context.tried(Rule.R4_7);
        long longest = 0;
        for (ClaimState claim : context.byName.getOrDefault(e.name(), List.of())) {
            if (claim.first.attempt() != e.attempt()) {
                longest = Math.max(longest, context.freedWithin.applyAsLong(claim.first.leaseNanos()));
            }
        }
        if (longest > 0 && e.value() > longest) {
            context.report(
                    Rule.R4_7,
                    "a refusal reported a remaining time of " + ms(e.value()) + ", but no lease lasts longer than "
                            + ms(longest));
        }
    }

    private boolean isQuarantined(Event refusal) {
        return context.byName.getOrDefault(refusal.name(), List.of()).stream()
                .anyMatch(claim -> claim.end != End.REFUSED
                        && claim.first.invoked() <= refusal.returned()
                        && Quarantines.excuse(
                                context.events,
                                refusal,
                                claim.first.invoked(),
                                claim.possibleEnd,
                                context.freedWithin.applyAsLong(claim.first.leaseNanos())));
    }

    /** Counts the rules that this grant exercised: it shows that the earlier claims ended as required. */
    private void countFreedClaims(Event e, List<ClaimState> all) {
        for (ClaimState claim : all) {
            if (claim.first.attempt() == e.attempt() || claim.possibleEnd > e.invoked()) {
                if (claim.first.attempt() != e.attempt() && context.endedMeanwhile(claim, e)) {
                    context.countHeldUpRequest(claim, e);
                }
                continue;
            }
            switch (claim.endAt(e.invoked())) {
                case LEASE -> {
                    context.tried(Rule.R3_1);
                    if (renewedOther(claim)) {
                        context.tried(Rule.R3_4);
                    }
                }
                case RELEASED -> context.tried(claim.unanswered ? Rule.R7_6 : Rule.R2_4);
                case REFUSED -> context.tried(Rule.R4_4);
                default -> {}
            }
        }
    }

    private boolean renewedOther(ClaimState claim) {
        return context.anyBetween(
                claim.claimStart,
                claim.possibleEnd,
                e -> e.op() == Op.RENEW
                        && e.outcome() == Outcome.DONE
                        && e.client() == claim.first.client()
                        && e.attempt() != claim.first.attempt());
    }

    private static String refused(Event e) {
        return "attempt #" + e.attempt() + " of client " + e.client()
                + " was refused, although the lock could not have a holder";
    }

    private void reportUnexcusedRefusal(Event e, @Nullable ClaimState before) {
        String what = refused(e);
        if (before == null) {
            boolean other = context.byName.size() > 1;
            context.report(other ? Rule.R1_3 : Rule.R1_2, what + ": there was no earlier request for it");
            return;
        }
        switch (before.endAt(e.invoked())) {
            case LEASE -> {
                what += ": " + before + " had expired " + ms(e.invoked() - before.possibleEnd) + " earlier";
                boolean foreign = context.anyBetween(
                        before.claimStart,
                        e.invoked(),
                        on(before, Op.FOREIGN_RENEW).and(r -> r.returned() <= e.invoked()));
                context.report(foreign ? Rule.R2_2 : renewedOther(before) ? Rule.R3_4 : Rule.R3_1, what);
            }
            case RELEASED -> {
                if (before.unanswered) {
                    context.report(Rule.R7_6, what + ": " + before + " got no response and was then released");
                    return;
                }
                what += ": " + before + " was released " + ms(e.invoked() - before.endedAt) + " earlier";
                boolean waited = refusedMeanwhile(before);
                context.report(
                        waited ? Rule.R4_4 : Rule.R2_4,
                        what + (waited ? ", and other attempts were refused while it held the lock" : ""));
                context.report(Rule.R1_2, what);
            }
            case ENDED ->
                context.report(
                        refusedMeanwhile(before) ? Rule.R4_4 : Rule.R3_1,
                        what + ": " + before + " had already been reported as ended");
            case REFUSED -> context.report(Rule.R4_4, what + ": " + before + " had been refused");
            case UNKNOWN -> context.report(Rule.C7_1, what + ": " + before + " got no response");
            case EVICTED, ADOPTED -> context.report(Rule.R1_2, what + ": " + before + " had been evicted or adopted");
        }
    }

    private boolean refusedMeanwhile(ClaimState claim) {
        return context.anyBetween(
                claim.claimStart,
                claim.possibleEnd,
                e -> e.op() == Op.ACQUIRE
                        && e.outcome() == Outcome.REFUSED
                        && e.name().equals(claim.first.name()));
    }
}
