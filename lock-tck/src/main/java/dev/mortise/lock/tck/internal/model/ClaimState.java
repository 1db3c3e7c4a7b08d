package dev.mortise.lock.tck.internal.model;

/**
 * One attempt to hold a lock, reconstructed from its events.
 *
 * <p>An attempt has two intervals. Its <em>claim</em> is the time in which the holder relied on it: from the response to
 * the acquire until the deadline, the call of release, or the loss. The checker underestimates it, so that an overlap is
 * never a recording error. The <em>possible</em> interval is the time in which it may have been live in the store: from
 * the call of acquire until the response to the release, or the latest end that the store declares. The checker
 * overestimates it, because it excuses refusals.
 */
final class ClaimState {
    /** How an attempt ended, according to the responses. */
    enum End {
        LEASE,
        RELEASED,
        EVICTED,
        ADOPTED,
        REFUSED,
        UNKNOWN,
        ENDED
    }

    final Event first;
    long token;
    long claimStart;
    long claimEnd;
    long firstDeadline;
    long possibleEnd;
    boolean granted;
    boolean unanswered;
    long answered;
    boolean renewed;

    /** Whether the request that last started the lease had waited in the store. */
    boolean heldUp;

    End end = End.LEASE;
    /** When a call returned that ended the claim for good. A later response that reports it as live is wrong. */
    long endedAt = Long.MAX_VALUE;

    ClaimState(Event first) {
        this.first = first;
    }

    /** How the attempt had ended at this time. A later call is not the cause. */
    End endAt(long time) {
        return granted && endedAt != Long.MAX_VALUE && endedAt > time ? End.LEASE : end;
    }

    /** Whether the holder relied on the claim until this call returned. */
    boolean isLiveDuring(Event call) {
        return endedAt == Long.MAX_VALUE && call.returned() < claimEnd;
    }

    /** Whether the claim had certainly ended when this call began. */
    boolean wasOverBefore(Event call) {
        return endedAt <= call.invoked() || possibleEnd < call.invoked();
    }

    boolean wasReliedOn() {
        return granted && claimStart < claimEnd;
    }

    /** A repeated acquire got no response: the owner may have a new claim, even if its earlier one had ended. */
    void mayHaveRestarted(long until) {
        endedAt = Long.MAX_VALUE;
        end = End.UNKNOWN;
        unanswered = true;
        possibleEnd = Math.max(possibleEnd, until);
    }

    void endsBy(End how, long reliedUntil, long possible) {
        claimEnd = Math.min(claimEnd, reliedUntil);
        possibleEnd = Math.min(possibleEnd, possible);
        if (endedAt == Long.MAX_VALUE) {
            endedAt = possible;
            end = how;
        }
    }

    @Override
    public String toString() {
        return "#" + first.attempt() + " of client " + first.client()
                + (token == Event.NO_TOKEN ? "" : " (token " + token + ")");
    }
}
