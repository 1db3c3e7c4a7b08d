package dev.mortise.lock.tck;

import static dev.mortise.lock.tck.CheckContext.ms;
import static dev.mortise.lock.tck.CheckContext.on;

import dev.mortise.lock.tck.Event.Op;
import dev.mortise.lock.tck.Event.Outcome;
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
                .filter(ClaimState::counted)
                .sorted(Comparator.comparingLong((ClaimState l) -> l.claimStart))
                .toList();
        ClaimState last = null;
        for (ClaimState life : held) {
            if (last != null) {
                context.tried(Rule.R1_1, Rule.R5_3);
                if (life.claimStart < last.claimEnd) {
                    context.find(
                            Rule.R1_1,
                            life + " was granted " + ms(last.claimEnd - life.claimStart) + " before the deadline of "
                                    + last);
                    Rule cause = cause(last, life.first.invoked(), false);
                    // Not what was asked of the lock, but what was done to the one before.
                    if (cause != Rule.R3_2 && context.faults.isEmpty()) {
                        context.find(cause, life + " was granted while " + last + " was live");
                    }
                }
                if (life.token <= last.token) {
                    context.find(Rule.R5_3, life + " held the lock after " + last + ", but its token is not larger");
                }
            }
            if (last == null || life.claimEnd > last.claimEnd) {
                last = life;
            }
        }
    }

    /** A live claim was found to be gone. What was done to it tells which rule that breaks. */
    void early(ClaimState life, Event seen, String what) {
        if (!context.faults.isEmpty()) {
            return; // It may have been the fault. Whoever is told so counts on nothing any more.
        }
        List<ClaimState> all = context.byName.getOrDefault(life.first.name(), List.of());
        for (ClaimState other : all) {
            if (other != life
                    && other.granted
                    && other.first.returned() >= life.claimStart
                    && other.first.returned() <= seen.returned()) {
                return; // It was given to another: that is told as such.
            }
        }
        context.find(cause(life, seen.invoked(), seen.batch() > 1), what);
    }

    private Rule cause(ClaimState life, long at, boolean inBatch) {
        long from = life.claimStart;
        int self = life.first.attempt();
        Predicate<Event> done = e -> e.returned() <= at;
        if (context.anyBetween(from, at, done.and(on(life, Op.FOREIGN_RELEASE)))
                || context.anyBetween(from, at, done.and(on(life, Op.RELEASE)).and(e -> e.attempt() != self))) {
            return Rule.R2_1;
        }
        if (context.anyBetween(
                from,
                at,
                done.and(e -> !e.name().equals(life.first.name())
                        && (e.op() == Op.RELEASE || e.op() == Op.FOREIGN_RELEASE)))) {
            return Rule.R1_3;
        }
        if (context.anyBetween(from, at, done.and(on(life, Op.ADOPT)).and(e -> e.outcome() == Outcome.REFUSED))) {
            return Rule.R7_3;
        }
        if (inBatch) {
            return Rule.R3_6;
        }
        if (life.renewed && at > life.firstDeadline) {
            return Rule.R3_7;
        }
        return hasOlder(life) ? Rule.R3_5 : Rule.R3_2;
    }

    /** Whether its client had another claim when it was granted. */
    boolean hasOlder(ClaimState life) {
        for (ClaimState other : context.lives.values()) {
            if (other != life
                    && other.granted
                    && other.first.client() == life.first.client()
                    && !other.first.name().equals(life.first.name())
                    && other.first.returned() < life.first.invoked()
                    && other.possibleEnd > life.first.invoked()) {
                return true;
            }
        }
        return false;
    }
}
