package dev.mortise.lock.tck;

import static dev.mortise.lock.tck.CheckContext.ms;

import dev.mortise.lock.tck.ClaimState.End;
import dev.mortise.lock.tck.Event.Op;
import dev.mortise.lock.tck.Event.Outcome;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.function.Predicate;

/** Reconstructs each claim from the events in order, and checks each response against the state of its claim. */
final class ClaimChecks {
    private static final Set<Op> CHANGES = EnumSet.of(Op.ACQUIRE, Op.AGAIN, Op.RENEW, Op.RELEASE, Op.ADOPT);

    private final CheckContext context;
    private final ExclusionChecks exclusion;

    ClaimChecks(CheckContext context, ExclusionChecks exclusion) {
        this.context = context;
        this.exclusion = exclusion;
    }

    void check() {
        for (Event e : context.events) {
            if (e.op() == Op.FAULT) {
                continue;
            }
            context.tried(Rule.R0_4);
            through(e);
            switch (e.op()) {
                case ACQUIRE -> acquired(e);
                case AGAIN -> again(e);
                case RENEW -> renewed(e);
                case RELEASE -> released(e);
                case FOREIGN_RELEASE -> {
                    context.tried(Rule.R2_1);
                    if (e.outcome() == Outcome.DONE) {
                        context.find(Rule.R2_1, "a release by an owner that never acquired the lock returned true");
                    }
                }
                case FOREIGN_RENEW -> {
                    context.tried(Rule.R2_2);
                    if (e.outcome() == Outcome.DONE) {
                        context.find(
                                Rule.R2_2, "a renewal by an owner that never acquired the lock was reported as live");
                    }
                }
                case ADOPT -> adopted(e);
                case EVICT -> evicted(e);
                case LOST -> {
                    ClaimState life = context.lives.get(e.attempt());
                    if (life != null) {
                        life.claimEnd = Math.min(life.claimEnd, e.invoked());
                    }
                }
                default -> {}
            }
        }
    }

    /** What has changed the store while nothing was to get through: the hold is not one, and shows nothing. */
    private void through(Event e) {
        if (e.outcome() != Outcome.DONE || !CHANGES.contains(e.op())) {
            return;
        }
        for (Event hold : context.holds) {
            if (e.invoked() >= hold.invoked()
                    && e.returned() < hold.returned()
                    && hold.name().equals(e.name())) {
                context.find(
                        Rule.R3_8,
                        e.op() + " succeeded and returned " + ms(hold.returned() - e.returned())
                                + " before Faults.holdUp ended, so holdUp did not block it: fix the test's Store,"
                                + " not the backend");
            }
        }
    }

    private long freed(Event e) {
        return e.returned() == Long.MAX_VALUE
                ? Long.MAX_VALUE
                : e.returned() + context.freedWithin.applyAsLong(Math.max(0, e.lease()));
    }

    private void acquired(Event e) {
        ClaimState life = new ClaimState(e);
        context.lives.put(e.attempt(), life);
        context.byName.computeIfAbsent(e.name(), n -> new ArrayList<>()).add(life);
        switch (e.outcome()) {
            case DONE -> grant(life, e);
            case REFUSED -> {
                life.possibleEnd = e.returned();
                life.end = End.REFUSED;
            }
            case UNKNOWN -> {
                life.possibleEnd = freed(e);
                life.end = End.UNKNOWN;
                life.unanswered = true;
            }
        }
    }

    private void grant(ClaimState life, Event e) {
        life.granted = true;
        life.answered = e.returned();
        if (life.unanswered) {
            // It took effect, or does now, whatever has befallen the name meanwhile.
            life.end = End.LEASE;
            life.over = Long.MAX_VALUE;
        }
        life.token = e.token();
        life.claimStart = e.returned();
        life.claimEnd = e.deadline();
        life.firstDeadline = e.deadline();
        life.possibleEnd = freed(e);
        since(e);
    }

    private void since(Event e) {
        if (e.late() > 0) {
            context.tried(Rule.R3_3);
            if (e.since() > e.returned() - e.late()) {
                context.find(
                        Rule.R3_3,
                        e.op() + ": the response was delayed by " + ms(e.late()) + ", but since is only "
                                + ms(e.returned() - e.since())
                                + " before its arrival; read since before sending the request");
            }
        }
        if (e.since() > e.returned()) {
            context.find(Rule.R3_3, e.op() + ": since is in the future by " + ms(e.since() - e.returned()));
        }
    }

    private void extend(ClaimState life, Event e) {
        life.possibleEnd = Math.max(life.possibleEnd, freed(e));
        if (e.returned() < life.claimEnd) {
            life.claimEnd = Math.max(life.claimEnd, e.deadline());
            life.renewed = true;
        }
        since(e);
    }

    private void again(Event e) {
        ClaimState life = context.lives.get(e.attempt());
        if (life == null && e.outcome() == Outcome.DONE) {
            acquired(e); // The attempt had ended, and what it asked for again is another claim.
            return;
        }
        // A second token is recorded as an attempt of its own, and ends this one.
        boolean replaced = life != null && life.granted && e.outcome() == Outcome.DONE && e.token() != life.token;
        if (life != null && !replaced && life.unanswered && (!life.granted || life.end == End.UNKNOWN)) {
            context.tried(Rule.R1_5);
            if (e.outcome() == Outcome.DONE) {
                long possible = life.possibleEnd;
                grant(life, e);
                life.possibleEnd = Math.max(possible, life.possibleEnd);
            } else if (e.outcome() == Outcome.UNKNOWN) {
                life.mayHaveRestarted(freed(e));
            }
            return;
        }
        if (life == null || !life.granted) {
            return;
        }
        boolean live = e.returned() < life.claimEnd;
        if (live && life.over == Long.MAX_VALUE) {
            context.tried(Rule.R1_5);
        }
        if (e.outcome() == Outcome.DONE && e.token() == life.token) {
            extend(life, e);
        } else if (e.outcome() == Outcome.DONE) {
            if (live) {
                context.find(Rule.R1_5, life + " repeated its acquire while live and got token " + e.token());
            }
            life.endsBy(End.ENDED, e.invoked(), e.returned());
        } else if (e.outcome() == Outcome.REFUSED) {
            if (live) {
                context.find(Rule.R1_5, life + " repeated its acquire while live and was refused");
            }
            life.endsBy(End.ENDED, e.invoked(), e.returned());
        } else if (!live || life.over != Long.MAX_VALUE) {
            life.mayHaveRestarted(freed(e));
        } else {
            life.possibleEnd = Math.max(life.possibleEnd, freed(e));
        }
    }

    private void renewed(Event e) {
        ClaimState life = context.lives.get(e.attempt());
        if (life == null || !life.granted) {
            return;
        }
        boolean live = life.over == Long.MAX_VALUE && e.returned() < life.claimEnd;
        if (live) {
            context.tried(Rule.R3_2, Rule.R3_7, Rule.R5_4);
            if (e.batch() > 1) {
                context.tried(Rule.R3_6);
            }
            if (exclusion.hasOlder(life)) {
                context.tried(Rule.R3_5);
            }
        }
        late(life, e);
        switch (e.outcome()) {
            case DONE -> {
                if (e.token() != life.token) {
                    context.find(Rule.R5_4, "the renewal of " + life + " returned token " + e.token());
                }
                extend(life, e);
            }
            case REFUSED -> {
                if (live) {
                    exclusion.early(
                            life,
                            e,
                            "a renewal was reported as ended " + ms(life.claimEnd - e.returned())
                                    + " before the deadline of " + life);
                }
                life.endsBy(End.ENDED, e.invoked(), e.returned());
            }
            case UNKNOWN -> life.possibleEnd = Math.max(life.possibleEnd, freed(e));
        }
    }

    /** The renewal of a claim that was over before it was sent. */
    private void late(ClaimState life, Event e) {
        Predicate<Event> lostRetry =
                other -> other.op() == Op.AGAIN && other.attempt() == e.attempt() && other.outcome() == Outcome.UNKNOWN;
        for (ClaimState later : context.byName.getOrDefault(e.name(), List.of())) {
            if (later != life
                    && later.granted
                    && later.first.op() == Op.ACQUIRE
                    && later.first.invoked() >= life.answered
                    && later.first.returned() <= e.invoked()
                    && !context.anyBetween(later.first.invoked(), e.invoked(), lostRetry)) {
                lateAnswer(Rule.R2_3, life, e, "after " + later + " was granted");
                return;
            }
        }
        if (life.over <= e.invoked()) {
            lateAnswer(
                    life.end == End.ADOPTED ? Rule.R7_4 : Rule.R2_6,
                    life,
                    e,
                    ms(e.invoked() - life.over) + " after it had ended; cause: "
                            + life.end.name().toLowerCase(Locale.ROOT));
        } else if (life.possibleEnd < e.invoked()) {
            lateAnswer(
                    Rule.R2_6, life, e, ms(e.invoked() - life.possibleEnd) + " after the latest expiry of its lease");
        } else if (context.endedMeanwhile(life, e)) {
            context.triedToWait(life, e);
            if (e.outcome() == Outcome.DONE) {
                context.find(
                        Rule.R3_8, "a renewal of " + life + " was reported as live " + context.whileItWaited(life, e));
            }
        }
    }

    private void lateAnswer(Rule rule, ClaimState life, Event e, String when) {
        context.tried(rule);
        if (e.outcome() == Outcome.DONE) {
            context.find(rule, "a renewal of " + life + " was reported as live " + when);
        }
    }

    private void released(Event e) {
        ClaimState life = context.lives.get(e.attempt());
        if (life == null) {
            return;
        }
        boolean over = life.over <= e.invoked() || life.possibleEnd < e.invoked() || life.end == End.REFUSED;
        if (over) {
            context.tried(life.end == End.ADOPTED ? Rule.R7_4 : Rule.R2_5);
        }
        if (e.outcome() == Outcome.DONE && over) {
            context.find(
                    life.end == End.ADOPTED ? Rule.R7_4 : Rule.R2_5,
                    "a release of " + life + " returned true, although the claim had already ended"
                            + (life.end == End.REFUSED ? ": its acquire was refused" : ""));
        }
        if (!over && context.endedMeanwhile(life, e)) {
            context.triedToWait(life, e);
            if (e.outcome() == Outcome.DONE) {
                context.find(Rule.R3_8, "a release of " + life + " returned true " + context.whileItWaited(life, e));
            }
        }
        boolean live = life.granted && life.over == Long.MAX_VALUE && e.returned() < life.claimEnd;
        if (live) {
            context.tried(Rule.R3_2, Rule.R2_4);
            if (e.outcome() == Outcome.REFUSED) {
                exclusion.early(
                        life,
                        e,
                        "a release returned false " + ms(life.claimEnd - e.returned()) + " before the deadline of "
                                + life);
            }
        }
        if (e.outcome() == Outcome.UNKNOWN) {
            life.claimEnd = Math.min(life.claimEnd, e.invoked());
        } else {
            if (life.end == End.LEASE || life.end == End.UNKNOWN) {
                life.endsBy(End.RELEASED, e.invoked(), e.returned());
            } else {
                life.possibleEnd = Math.min(life.possibleEnd, e.returned());
            }
        }
    }

    private void evicted(Event e) {
        for (ClaimState life : context.byName.getOrDefault(e.name(), List.of())) {
            if (life.first.returned() <= e.invoked()) {
                if (life.possibleEnd > e.invoked()) {
                    life.endsBy(End.EVICTED, e.invoked(), e.returned());
                }
            } else if (life.first.invoked() <= e.returned()) {
                life.claimEnd = Math.min(life.claimEnd, e.invoked()); // granted before it or after: not known
            }
        }
    }

    private void adopted(Event e) {
        ClaimState former = context.lives.get(e.other());
        ClaimState known = context.lives.get(e.attempt());
        if (former == null) {
            return;
        }
        if (known != null && known.granted) {
            adoptedAgain(known, e);
            return;
        }
        boolean live = former.over == Long.MAX_VALUE && e.returned() < former.claimEnd;
        // After a lost response, the heir may have taken over with its first request.
        Event earliest = known != null && known.end == End.UNKNOWN ? known.first : e;
        boolean over = former.over <= earliest.invoked() || former.possibleEnd < earliest.invoked();
        boolean endedMeanwhile = !over && context.endedMeanwhile(former, earliest);
        ClaimState heir = known != null ? known : new ClaimState(e);
        if (known == null) {
            context.lives.put(e.attempt(), heir);
            context.byName.computeIfAbsent(e.name(), n -> new ArrayList<>()).add(heir);
        }
        switch (e.outcome()) {
            case DONE -> {
                if (former.end == End.ADOPTED && over) {
                    context.tried(Rule.R7_3);
                    context.find(Rule.R7_3, "a second heir, " + heir + ", adopted " + former);
                } else if (over) {
                    context.tried(Rule.R7_5);
                    context.find(Rule.R7_5, "an heir adopted " + former + ", which had already ended");
                } else if (endedMeanwhile) {
                    context.triedToWait(former, e);
                    context.find(Rule.R3_8, "an heir adopted " + former + " " + context.whileItWaited(former, e));
                } else {
                    context.tried(Rule.R7_1);
                    if (e.token() <= former.token) {
                        context.find(Rule.R7_1, "the heir of " + former + " got token " + e.token());
                    }
                }
                grant(heir, e);
                former.over = Long.MAX_VALUE;
                former.endsBy(End.ADOPTED, e.invoked(), e.returned());
            }
            case REFUSED -> {
                if (live) {
                    context.tried(Rule.R7_1);
                    context.find(Rule.R7_1, "adopt of " + former + " returned empty while the claim was live");
                } else if (over) {
                    context.tried(former.end == End.ADOPTED ? Rule.R7_3 : Rule.R7_5);
                } else if (endedMeanwhile) {
                    context.triedToWait(former, e);
                }
                heir.end = End.REFUSED;
                heir.possibleEnd = e.returned();
            }
            case UNKNOWN -> {
                former.claimEnd = Math.min(former.claimEnd, e.invoked());
                heir.end = End.UNKNOWN;
                heir.possibleEnd = freed(e);
            }
        }
    }

    private void adoptedAgain(ClaimState heir, Event e) {
        boolean live = heir.over == Long.MAX_VALUE && e.returned() < heir.claimEnd;
        if (live) {
            context.tried(Rule.R7_2);
        }
        if (e.outcome() == Outcome.DONE) {
            if (e.token() != heir.token) {
                context.find(Rule.R7_2, "the heir " + heir + " repeated its adopt and got token " + e.token());
            }
            extend(heir, e);
        } else if (live && e.outcome() == Outcome.REFUSED) {
            context.find(Rule.R7_2, "the heir " + heir + " repeated its adopt while live and got an empty result");
        } else if (e.outcome() == Outcome.UNKNOWN && heir.possibleEnd >= e.invoked()) {
            heir.possibleEnd = Math.max(heir.possibleEnd, freed(e));
        }
    }
}
