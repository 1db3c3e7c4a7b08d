package dev.mortise.lock.tck;

import static dev.mortise.lock.tck.CheckContext.ms;
import static dev.mortise.lock.tck.CheckContext.on;

import dev.mortise.lock.tck.ClaimState.End;
import dev.mortise.lock.tck.Event.Op;
import dev.mortise.lock.tck.Event.Outcome;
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
        context.faults.forEach(this::touched);
        refusals();
    }

    /** What may have been live in the store when the fault began, or was asked for while it lasted, may end later. */
    private void touched(Event fault) {
        boolean forgets = this.forgets.test(fault.name());
        for (ClaimState life : context.lives.values()) {
            boolean before = life.possibleEnd < fault.invoked();
            if (life.first.invoked() >= fault.returned() || (before && !forgets)) {
                continue;
            }
            // Of one whose answer was lost the request itself may come later than its undoing.
            boolean onItsWay = life.first.outcome() == Outcome.UNKNOWN && life.first.returned() >= fault.invoked();
            long settled = settled(life, fault.returned());
            life.possibleEnd = Math.max(
                    life.possibleEnd,
                    onItsWay || settled == Long.MAX_VALUE
                            ? fault.returned() + context.freedWithin.applyAsLong(life.first.lease()) + grace
                            : settled);
        }
    }

    /** When it was over for certain, by an answer to what was asked after this time. */
    private long settled(ClaimState life, long after) {
        for (Event e : context.events) {
            if (e.attempt() == life.first.attempt() && e.invoked() >= after && e.outcome() != Outcome.UNKNOWN) {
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

    /** A refusal needs somebody who may hold the lock. */
    private void refusals() {
        for (Event e : context.events) {
            if (e.op() != Op.ACQUIRE || e.outcome() != Outcome.REFUSED) {
                if (e.op() == Op.ACQUIRE && e.outcome() == Outcome.DONE) {
                    freed(e, context.byName.getOrDefault(e.name(), List.of()));
                }
                continue;
            }
            if (duringFault(e)) {
                continue;
            }
            @Nullable ClaimState excuse = null;
            @Nullable ClaimState endedMeanwhile = null;
            ClaimState latest = null;
            for (ClaimState life : context.byName.getOrDefault(e.name(), List.of())) {
                if (life.first.attempt() == e.attempt() || life.first.invoked() > e.returned()) {
                    continue;
                }
                if (context.endedMeanwhile(life, e)) {
                    endedMeanwhile = life;
                } else if (life.possibleEnd >= e.invoked()) {
                    excuse = life;
                } else if (latest == null
                        || (life.end != End.REFUSED && life.possibleEnd > latest.possibleEnd)
                        || latest.end == End.REFUSED) {
                    latest = life;
                }
            }
            context.tried(Rule.R1_2);
            if (excuse == null && quarantines && isQuarantined(e)) {
                continue;
            }
            if (excuse == null && endedMeanwhile != null) {
                context.triedToWait(endedMeanwhile, e);
                context.find(
                        Rule.R3_8,
                        refused(e) + ": " + endedMeanwhile + " had expired, and the request executed "
                                + context.whileItWaited(endedMeanwhile, e));
            } else if (excuse == null) {
                refusedForNothing(e, latest);
            }
        }
        for (Event e : context.events) {
            if (e.op() == Op.ACQUIRE && e.outcome() == Outcome.REFUSED && e.value() >= 0) {
                context.tried(Rule.R4_7);
                long longest = 0;
                for (ClaimState life : context.byName.getOrDefault(e.name(), List.of())) {
                    if (life.first.attempt() != e.attempt()) {
                        longest = Math.max(longest, context.freedWithin.applyAsLong(life.first.lease()));
                    }
                }
                if (longest > 0 && e.value() > longest) {
                    context.find(
                            Rule.R4_7,
                            "a refusal reported a remaining time of " + ms(e.value())
                                    + ", but no lease lasts longer than " + ms(longest));
                }
            }
        }
    }

    private boolean isQuarantined(Event refusal) {
        return context.byName.getOrDefault(refusal.name(), List.of()).stream()
                .anyMatch(life -> life.end != End.REFUSED
                        && life.first.invoked() <= refusal.returned()
                        && Quarantines.excuse(
                                context.events,
                                refusal,
                                life.first.invoked(),
                                life.possibleEnd,
                                context.freedWithin.applyAsLong(life.first.lease())));
    }

    /** That a lock was got shows that it had been given up as it should. */
    private void freed(Event e, List<ClaimState> all) {
        for (ClaimState life : all) {
            if (life.first.attempt() == e.attempt() || life.possibleEnd > e.invoked()) {
                if (life.first.attempt() != e.attempt() && context.endedMeanwhile(life, e)) {
                    context.triedToWait(life, e);
                }
                continue;
            }
            switch (life.end) {
                case LEASE -> {
                    context.tried(Rule.R3_1);
                    if (renewedOther(life)) {
                        context.tried(Rule.R3_4);
                    }
                }
                case RELEASED -> context.tried(life.unanswered ? Rule.R7_6 : Rule.R2_4);
                case REFUSED -> context.tried(Rule.R4_4);
                default -> {}
            }
        }
    }

    private boolean renewedOther(ClaimState life) {
        return context.anyBetween(
                life.claimStart,
                life.possibleEnd,
                e -> e.op() == Op.RENEW
                        && e.outcome() == Outcome.DONE
                        && e.client() == life.first.client()
                        && e.attempt() != life.first.attempt());
    }

    private static String refused(Event e) {
        return "attempt #" + e.attempt() + " of client " + e.client()
                + " was refused, although the lock could not have a holder";
    }

    private void refusedForNothing(Event e, @Nullable ClaimState before) {
        String what = refused(e);
        if (before == null) {
            boolean other = context.byName.size() > 1;
            context.find(other ? Rule.R1_3 : Rule.R1_2, what + ": there was no earlier request for it");
            return;
        }
        switch (before.end) {
            case LEASE -> {
                what += ": " + before + " had expired " + ms(e.invoked() - before.possibleEnd) + " earlier";
                boolean foreign = context.anyBetween(
                        before.claimStart,
                        e.invoked(),
                        on(before, Op.FOREIGN_RENEW).and(r -> r.returned() <= e.invoked()));
                context.find(foreign ? Rule.R2_2 : renewedOther(before) ? Rule.R3_4 : Rule.R3_1, what);
            }
            case RELEASED -> {
                if (before.unanswered) {
                    context.find(Rule.R7_6, what + ": " + before + " got no response and was then released");
                    return;
                }
                what += ": " + before + " was released " + ms(e.invoked() - before.possibleEnd) + " earlier";
                boolean waited = refusedMeanwhile(before);
                context.find(
                        waited ? Rule.R4_4 : Rule.R2_4,
                        what + (waited ? ", and other attempts were refused while it held the lock" : ""));
                context.find(Rule.R1_2, what);
            }
            case ENDED ->
                context.find(
                        refusedMeanwhile(before) ? Rule.R4_4 : Rule.R3_1,
                        what + ": " + before + " had already been reported as ended");
            case REFUSED -> context.find(Rule.R4_4, what + ": " + before + " had been refused");
            case UNKNOWN -> context.find(Rule.C7_1, what + ": " + before + " got no response");
            case EVICTED, ADOPTED -> context.find(Rule.R1_2, what + ": " + before + " had been evicted or adopted");
        }
    }

    private boolean refusedMeanwhile(ClaimState life) {
        return context.anyBetween(
                life.claimStart,
                life.possibleEnd,
                e -> e.op() == Op.ACQUIRE
                        && e.outcome() == Outcome.REFUSED
                        && e.name().equals(life.first.name()));
    }
}
