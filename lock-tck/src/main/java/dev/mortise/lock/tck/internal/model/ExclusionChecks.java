package dev.mortise.lock.tck.internal.model;

import static dev.mortise.lock.tck.internal.model.CheckContext.ms;
import static dev.mortise.lock.tck.internal.model.CheckContext.on;

import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import java.util.Comparator;
import java.util.List;
import java.util.function.Predicate;

/** Checks that claims do not overlap or end early, and decides which rule an early end breaks. */
final class ExclusionChecks {
    private final CheckContext context;

    ExclusionChecks(CheckContext context) {
        this.context = context;
    }

    void check(List<ClaimState> all) {
        List<ClaimState> held = all.stream()
                .filter(ClaimState::wasReliedOn)
                .sorted(Comparator.comparingLong((ClaimState l) -> l.claimStart))
                .toList();
        ClaimState last = null;
        for (ClaimState claim : held) {
            context.current = claim.first;
            if (last != null) {
                context.tried(Rule.R1_1, Rule.R5_3);
                if (claim.claimStart < last.claimEnd) {
                    context.report(
                            Rule.R1_1,
                            claim + " was granted " + ms(last.claimEnd - claim.claimStart) + " before the deadline of "
                                    + last);
                    Rule cause = cause(last, claim.first.invoked(), false);
                    // Also report the rule that explains why the earlier claim ended too soon. An overlap at the start
                    // of a lease does not suggest an early expiry.
                    boolean atStart = claim.claimStart - last.claimStart
                            < Math.min(last.first.leaseNanos(), claim.first.leaseNanos()) / 4;
                    if (!(cause == Rule.R3_2 && atStart) && context.faults.isEmpty()) {
                        context.report(cause, claim + " was granted while " + last + " was live");
                    }
                } else if (claim.token <= last.token) {
                    context.report(Rule.R5_3, claim + " held the lock after " + last + ", but its token is not larger");
                }
            }
            if (last == null || claim.claimEnd > last.claimEnd) {
                last = claim;
            }
        }
    }

    /** Reports that a live claim was gone. The calls made during the claim decide which rule that breaks. */
    void reportEarlyEnd(ClaimState claim, Event seen, String what) {
        if (!context.faults.isEmpty()) {
            return; // The fault may have ended the claim, and a holder that learns of this stops relying on it.
        }
        List<ClaimState> all = context.byName.getOrDefault(claim.first.name(), List.of());
        for (ClaimState other : all) {
            if (other != claim
                    && other.granted
                    && other.first.returned() >= claim.claimStart
                    && other.first.returned() <= seen.returned()) {
                return; // Another claim was granted meanwhile, which is reported as an overlap.
            }
        }
        context.report(cause(claim, seen.invoked(), seen.batch() > 1), what);
    }

    private Rule cause(ClaimState claim, long at, boolean inBatch) {
        long from = claim.claimStart;
        int self = claim.first.attempt();
        Predicate<Event> done = e -> e.returned() <= at;
        if (context.anyBetween(from, at, done.and(on(claim, Op.FOREIGN_RELEASE)))
                || context.anyBetween(from, at, done.and(on(claim, Op.RELEASE)).and(e -> e.attempt() != self))) {
            return Rule.R2_1;
        }
        if (context.anyBetween(
                from,
                at,
                done.and(e -> !e.name().equals(claim.first.name())
                        && (e.op() == Op.RELEASE || e.op() == Op.FOREIGN_RELEASE)))) {
            return Rule.R1_3;
        }
        if (context.anyBetween(from, at, done.and(on(claim, Op.ADOPT)).and(e -> e.outcome() == Outcome.REFUSED))) {
            return Rule.R7_3;
        }
        if (claim.heldUp) {
            return Rule.R3_8;
        }
        if (inBatch) {
            return Rule.R3_6;
        }
        if (claim.renewed && at > claim.firstDeadline) {
            return Rule.R3_7;
        }
        return hasOlder(claim) ? Rule.R3_5 : Rule.R3_2;
    }

    /** Whether the claim's client may have had a live claim on another name when it requested this one. */
    boolean hasOlder(ClaimState claim) {
        for (ClaimState other : context.claims.values()) {
            if (other != claim
                    && other.granted
                    && other.first.client() == claim.first.client()
                    && !other.first.name().equals(claim.first.name())
                    && other.first.returned() < claim.first.invoked()
                    && other.possibleEnd > claim.first.invoked()) {
                return true;
            }
        }
        return false;
    }
}
