package dev.mortise.lock.tck.internal.model;

import static dev.mortise.lock.tck.internal.model.CheckContext.ms;

import dev.mortise.lock.tck.internal.model.ClaimState.End;
import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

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
            context.current = e;
            context.tried(Rule.R0_4);
            checkBlockedByHoldUp(e);
            switch (e.op()) {
                case ACQUIRE -> acquired(e);
                case AGAIN -> acquiredAgain(e);
                case RENEW -> renewed(e);
                case RELEASE -> released(e);
                case FOREIGN_RELEASE -> {
                    context.tried(Rule.R2_1);
                    if (e.outcome() == Outcome.DONE) {
                        context.report(
                                mayHaveHolder(e) ? Rule.R2_1 : Rule.R2_5,
                                "a release by an owner that never acquired the lock returned true");
                    }
                }
                case FOREIGN_RENEW -> {
                    context.tried(Rule.R2_2);
                    if (e.outcome() == Outcome.DONE) {
                        context.report(
                                Rule.R2_2, "a renewal by an owner that never acquired the lock was reported as live");
                    }
                }
                case ADOPT -> adopted(e);
                case DETACH -> {
                    // The store may restart the lease. After a failure, the client relies on nothing.
                    ClaimState claim = Objects.requireNonNull(context.claims.get(e.attempt()));
                    claim.possibleEnd = Math.max(claim.possibleEnd, latestEnd(e));
                    claim.claimEnd =
                            e.outcome() == Outcome.DONE ? claim.claimEnd : Math.min(claim.claimEnd, e.invoked());
                }
                case HOLDER, LIST -> new ShownChecks(context, e).check();
                case EVICT -> evicted(e);
                case LOST -> {
                    ClaimState claim = context.claims.get(e.attempt());
                    if (claim != null) {
                        claim.claimEnd = Math.min(claim.claimEnd, e.invoked());
                    }
                }
                default -> {}
            }
        }
    }

    /** Reports a call that changed the store during a hold-up, which shows that the hold-up blocks nothing. */
    private void checkBlockedByHoldUp(Event e) {
        if (e.outcome() != Outcome.DONE || !CHANGES.contains(e.op())) {
            return;
        }
        for (Event hold : context.holdUps) {
            if (e.invoked() >= hold.invoked()
                    && e.returned() < hold.returned()
                    && hold.name().equals(e.name())) {
                context.report(
                        Rule.R3_8,
                        e.op() + " succeeded and returned " + ms(hold.returned() - e.returned())
                                + " before Faults.holdUp ended, so holdUp did not block it: fix the test's Store,"
                                + " not the backend");
            }
        }
    }

    private long latestEnd(Event e) {
        return e.returned() == Long.MAX_VALUE
                ? Long.MAX_VALUE
                : e.returned() + context.freedWithin.applyAsLong(Math.max(0, e.leaseNanos()));
    }

    private void acquired(Event e) {
        ClaimState claim = addClaim(e);
        switch (e.outcome()) {
            case DONE -> grant(claim, e);
            case REFUSED -> {
                claim.possibleEnd = e.returned();
                claim.end = End.REFUSED;
            }
            case UNKNOWN -> {
                claim.possibleEnd = latestEnd(e);
                claim.end = End.UNKNOWN;
                claim.unanswered = true;
            }
        }
    }

    private ClaimState addClaim(Event e) {
        ClaimState claim = new ClaimState(e);
        context.claims.put(e.attempt(), claim);
        context.byName.computeIfAbsent(e.name(), n -> new ArrayList<>()).add(claim);
        return claim;
    }

    private void grant(ClaimState claim, Event e) {
        claim.granted = true;
        claim.answered = e.returned();
        if (claim.unanswered) {
            // The claim is live, from the earlier request or this one, whatever happened to the name in between.
            claim.end = End.LEASE;
            claim.endedAt = Long.MAX_VALUE;
        }
        claim.token = e.token();
        claim.claimStart = e.returned();
        claim.claimEnd = e.deadline();
        claim.firstDeadline = e.deadline();
        claim.possibleEnd = latestEnd(e);
        claim.heldUp = context.earliestExecution(e) > e.invoked();
        checkSince(e);
    }

    private void checkSince(Event e) {
        if (e.late() > 0) {
            context.tried(Rule.R3_3);
            if (e.since() > e.returned() - e.late()) {
                context.report(
                        Rule.R3_3,
                        e.op() + ": the response was delayed by " + ms(e.late()) + ", but since is only "
                                + ms(e.returned() - e.since())
                                + " before its arrival; read since before sending the request");
            }
        }
        if (e.since() > e.returned()) {
            context.report(Rule.R3_3, e.op() + ": since is in the future by " + ms(e.since() - e.returned()));
        }
    }

    private void extend(ClaimState claim, Event e) {
        claim.possibleEnd = Math.max(claim.possibleEnd, latestEnd(e));
        // The store may evaluate a blocked request at its arrival, but must then keep the lease that it reports.
        boolean heldUp = context.earliestExecution(e) > e.invoked();
        if ((heldUp ? e.invoked() : e.returned()) < claim.claimEnd) {
            claim.claimEnd = Math.max(claim.claimEnd, e.deadline());
            claim.renewed = true;
            claim.heldUp = heldUp;
        }
        checkSince(e);
    }

    private void acquiredAgain(Event e) {
        ClaimState claim = context.claims.get(e.attempt());
        if (claim == null) {
            if (e.outcome() == Outcome.DONE) {
                acquired(e); // The earlier attempt had ended, so the repeated acquire made a new claim.
            }
        } else if (!hasSecondToken(claim, e) && claim.unanswered && (!claim.granted || claim.end == End.UNKNOWN)) {
            context.tried(Rule.R1_5);
            applyRetry(claim, e);
        } else if (claim.granted) {
            checkRepeat(claim, e);
            applyRepeat(claim, e);
        }
    }

    /** A second token is recorded as an attempt of its own, and ends this one. */
    private static boolean hasSecondToken(ClaimState claim, Event e) {
        return claim.granted && e.outcome() == Outcome.DONE && e.token() != claim.token;
    }

    /** The earlier acquire got no response. */
    private void applyRetry(ClaimState claim, Event e) {
        if (e.outcome() == Outcome.DONE) {
            long possible = claim.possibleEnd;
            grant(claim, e);
            claim.possibleEnd = Math.max(possible, claim.possibleEnd);
        } else if (e.outcome() == Outcome.UNKNOWN) {
            claim.mayHaveRestarted(latestEnd(e));
        }
    }

    private void checkRepeat(ClaimState claim, Event e) {
        if (claim.isLiveDuring(e)) {
            context.tried(Rule.R1_5);
        }
        boolean reliedOn = e.returned() < claim.claimEnd;
        if (reliedOn && hasSecondToken(claim, e)) {
            context.report(Rule.R1_5, claim + " repeated its acquire while live and got token " + e.token());
        } else if (reliedOn && e.outcome() == Outcome.REFUSED) {
            context.report(Rule.R1_5, claim + " repeated its acquire while live and was refused");
        }
    }

    private void applyRepeat(ClaimState claim, Event e) {
        if (hasSecondToken(claim, e) || e.outcome() == Outcome.REFUSED) {
            claim.endsBy(End.ENDED, e.invoked(), e.returned());
        } else if (e.outcome() == Outcome.DONE) {
            extend(claim, e);
        } else if (claim.isLiveDuring(e)) {
            claim.possibleEnd = Math.max(claim.possibleEnd, latestEnd(e));
        } else {
            claim.mayHaveRestarted(latestEnd(e));
        }
    }

    private void renewed(Event e) {
        ClaimState claim = context.claims.get(e.attempt());
        if (claim == null || !claim.granted) {
            return;
        }
        boolean live = claim.isLiveDuring(e);
        if (live) {
            context.tried(Rule.R3_2, Rule.R3_7, Rule.R5_4);
            if (e.batch() > 1) {
                context.tried(Rule.R3_6);
            }
            if (exclusion.hasOlder(claim)) {
                context.tried(Rule.R3_5);
            }
        }
        checkLateRenewal(claim, e);
        switch (e.outcome()) {
            case DONE -> {
                if (e.token() != claim.token) {
                    context.report(Rule.R5_4, "the renewal of " + claim + " returned token " + e.token());
                }
                extend(claim, e);
            }
            case REFUSED -> {
                if (live) {
                    exclusion.reportEarlyEnd(
                            claim,
                            e,
                            "a renewal was reported as ended " + ms(claim.claimEnd - e.returned())
                                    + " before the deadline of " + claim);
                }
                // A repeated acquire without a response may have given the owner a new claim, with another token.
                if (!claim.unanswered || claim.end != End.UNKNOWN) {
                    claim.endsBy(End.ENDED, e.invoked(), e.returned());
                }
            }
            case UNKNOWN -> claim.possibleEnd = Math.max(claim.possibleEnd, latestEnd(e));
        }
    }

    /** Checks the renewal of a claim that had ended before the renewal executed. */
    private void checkLateRenewal(ClaimState claim, Event e) {
        Predicate<Event> lostRetry =
                other -> other.op() == Op.AGAIN && other.attempt() == e.attempt() && other.outcome() == Outcome.UNKNOWN;
        for (ClaimState later : context.byName.getOrDefault(e.name(), List.of())) {
            if (later != claim
                    && later.granted
                    && later.first.op() == Op.ACQUIRE
                    && later.first.invoked() >= claim.answered
                    && later.first.returned() <= e.invoked()
                    && !context.anyBetween(later.first.invoked(), e.invoked(), lostRetry)) {
                reportLateRenewal(Rule.R2_3, claim, e, "after " + later + " was granted");
                return;
            }
        }
        if (claim.endedAt <= e.invoked()) {
            reportLateRenewal(
                    claim.end == End.ADOPTED ? Rule.R7_4 : Rule.R2_6,
                    claim,
                    e,
                    ms(e.invoked() - claim.endedAt) + " after it had ended; cause: "
                            + claim.end.name().toLowerCase(Locale.ROOT));
        } else if (claim.possibleEnd < e.invoked()) {
            reportLateRenewal(
                    Rule.R2_6, claim, e, ms(e.invoked() - claim.possibleEnd) + " after the latest expiry of its lease");
        } else if (context.endedMeanwhile(claim, e)) {
            context.countHeldUpRequest(claim, e);
        }
    }

    private void reportLateRenewal(Rule rule, ClaimState claim, Event e, String when) {
        context.tried(rule);
        if (e.outcome() == Outcome.DONE) {
            context.report(rule, "a renewal of " + claim + " was reported as live " + when);
        }
    }

    private void released(Event e) {
        ClaimState claim = context.claims.get(e.attempt());
        if (claim != null) {
            checkRelease(claim, e);
            applyRelease(claim, e);
        }
    }

    private void checkRelease(ClaimState claim, Event e) {
        if (claim.wasOverBefore(e) || claim.end == End.REFUSED) {
            checkLateRelease(claim, e);
        } else if (context.endedMeanwhile(claim, e)) {
            context.countHeldUpRequest(claim, e);
        }
        if (claim.granted && claim.isLiveDuring(e)) {
            context.tried(Rule.R3_2, Rule.R2_4);
            if (e.outcome() == Outcome.REFUSED) {
                String early = ms(claim.claimEnd - e.returned());
                exclusion.reportEarlyEnd(
                        claim, e, "a release returned false " + early + " before the deadline of " + claim);
            }
        }
    }

    private void checkLateRelease(ClaimState claim, Event e) {
        context.tried(claim.end == End.ADOPTED ? Rule.R7_4 : Rule.R2_5);
        if (mayHaveHolder(e)) {
            context.tried(Rule.R2_1);
        }
        if (e.outcome() == Outcome.DONE) {
            context.report(
                    claim.end == End.ADOPTED ? Rule.R7_4 : mayHaveHolder(e) ? Rule.R2_1 : Rule.R2_5,
                    "a release of " + claim + " returned true, although the claim had already ended"
                            + (claim.end == End.REFUSED ? ": its acquire was refused" : ""));
        }
    }

    private static void applyRelease(ClaimState claim, Event e) {
        if (e.outcome() == Outcome.UNKNOWN) {
            claim.claimEnd = Math.min(claim.claimEnd, e.invoked());
        } else if (claim.end == End.LEASE || claim.end == End.UNKNOWN) {
            claim.endsBy(End.RELEASED, e.invoked(), e.returned());
        } else {
            claim.possibleEnd = Math.min(claim.possibleEnd, e.returned());
        }
    }

    /** Whether a release by another owner could have ended a claim. */
    private boolean mayHaveHolder(Event release) {
        return context.byName.getOrDefault(release.name(), List.of()).stream()
                .anyMatch(other -> other.first.attempt() != release.attempt() && other.possibleEnd > release.invoked());
    }

    private void evicted(Event e) {
        for (ClaimState claim : context.byName.getOrDefault(e.name(), List.of())) {
            if (claim.first.returned() <= e.invoked()) {
                if (claim.possibleEnd > e.invoked()) {
                    claim.endsBy(End.EVICTED, e.invoked(), e.returned());
                }
            } else if (claim.first.invoked() <= e.returned()) {
                // The grant may have preceded or followed the eviction.
                claim.claimEnd = Math.min(claim.claimEnd, e.invoked());
            }
        }
    }

    private void adopted(Event e) {
        ClaimState former = context.claims.get(e.other());
        ClaimState known = context.claims.get(e.attempt());
        if (former == null) {
            return;
        }
        if (known != null && known.granted) {
            adoptedAgain(known, e);
            return;
        }
        // After a lost response, the heir may have taken over with its first request.
        Event earliest = known != null && known.end == End.UNKNOWN ? known.first : e;
        // The heir may have taken over and expired during the call, which some backends report as empty.
        boolean outlasted = !former.wasOverBefore(earliest)
                && !context.endedMeanwhile(former, earliest)
                && e.returned() - e.invoked() > e.leaseNanos()
                && !isRenewedAfter(e);
        Outcome outcome = e.outcome() == Outcome.REFUSED && outlasted ? Outcome.UNKNOWN : e.outcome();
        ClaimState heir = known != null ? known : addClaim(e);
        if (outcome == Outcome.DONE) {
            checkAdoption(former, heir, earliest, e);
        } else if (outcome == Outcome.REFUSED) {
            checkRefusedAdoption(former, known, earliest, e);
        }
        applyAdoption(former, heir, outcome, e);
    }

    private void checkAdoption(ClaimState former, ClaimState heir, Event earliest, Event e) {
        if (!former.wasOverBefore(earliest)) {
            if (context.endedMeanwhile(former, earliest)) {
                context.countHeldUpRequest(former, e);
            }
            context.tried(Rule.R7_1);
            if (e.token() <= former.token) {
                context.report(Rule.R7_1, "the heir of " + former + " got token " + e.token());
            }
        } else if (former.end == End.ADOPTED) {
            context.tried(Rule.R7_3);
            context.report(Rule.R7_3, "a second heir, " + heir + ", adopted " + former);
        } else {
            context.tried(Rule.R7_5);
            context.report(Rule.R7_5, "an heir adopted " + former + ", which had already ended");
        }
    }

    private void checkRefusedAdoption(ClaimState former, @Nullable ClaimState retried, Event earliest, Event e) {
        if (former.isLiveDuring(e)) {
            context.tried(Rule.R7_1);
            context.report(Rule.R7_1, "adopt of " + former + " returned empty while the claim was live");
        } else if (former.wasOverBefore(earliest)) {
            context.tried(former.end == End.ADOPTED ? Rule.R7_3 : Rule.R7_5);
        } else if (context.endedMeanwhile(former, earliest)) {
            context.countHeldUpRequest(former, e);
        }
        if (retried != null && e.returned() < retried.firstDeadline && isUndisturbedRetry(retried.first, e)) {
            context.report(Rule.R7_9, "an adopt that was retried after a lost response returned empty");
        }
    }

    private void applyAdoption(ClaimState former, ClaimState heir, Outcome outcome, Event e) {
        switch (outcome) {
            case DONE -> {
                grant(heir, e);
                former.endedAt = Long.MAX_VALUE;
                former.endsBy(End.ADOPTED, e.invoked(), e.returned());
            }
            case REFUSED -> {
                heir.end = End.REFUSED;
                heir.possibleEnd = e.returned();
            }
            case UNKNOWN -> {
                if (former.isLiveDuring(e)) {
                    // Until then, either the former claim or the heir's is live.
                    heir.firstDeadline =
                            Math.min(former.claimEnd, e.invoked() + e.leaseNanos() - Event.margin(e.leaseNanos()));
                }
                former.claimEnd = Math.min(former.claimEnd, e.invoked());
                heir.end = End.UNKNOWN;
                heir.possibleEnd = latestEnd(e);
            }
        }
    }

    /** A later renewal shows that the adopt has left the former claim alone. */
    private boolean isRenewedAfter(Event adopt) {
        return context.anyBetween(
                adopt.returned(),
                Long.MAX_VALUE,
                e -> e.attempt() == adopt.other() && e.op() == Op.RENEW && e.outcome() == Outcome.DONE);
    }

    private boolean isUndisturbedRetry(Event first, Event retry) {
        return context.faults.isEmpty()
                && !context.anyBetween(
                        first.invoked(),
                        retry.returned(),
                        e -> e.name().equals(first.name()) && e.attempt() != first.attempt());
    }

    private void adoptedAgain(ClaimState heir, Event e) {
        boolean live = heir.isLiveDuring(e);
        if (live) {
            context.tried(Rule.R7_2);
        }
        if (e.outcome() == Outcome.DONE) {
            if (heir.possibleEnd < e.invoked()) {
                context.report(
                        Rule.R7_5,
                        "the heir " + heir + " repeated its adopt after its claim had ended, and got the lock");
            } else if (e.token() != heir.token) {
                context.report(Rule.R7_2, "the heir " + heir + " repeated its adopt and got token " + e.token());
            }
            extend(heir, e);
        } else if (live && e.outcome() == Outcome.REFUSED) {
            context.report(Rule.R7_2, "the heir " + heir + " repeated its adopt while live and got an empty result");
        } else if (e.outcome() == Outcome.UNKNOWN && heir.possibleEnd >= e.invoked()) {
            heir.possibleEnd = Math.max(heir.possibleEnd, latestEnd(e));
        }
    }
}
