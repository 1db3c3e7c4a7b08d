package dev.mortise.lock;

import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import java.lang.ref.WeakReference;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongUnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * What the engine knows of one lease: of a grant, or of a turn of one. The handle is held weakly, so that a dropped one can
 * be noticed; the engine's timers and the signal of loss hang on this, not on the handle. Guarded by the engine's mutex, but for
 * what is volatile.
 */
final class Hold {
    enum State {
        HELD,
        RELEASED,
        DETACHED,
        LOST
    }

    /**
     * How many leases of one client a claim may serve, in turn. So few that the tokens of stores that count microseconds
     * stay below 2^53 until 2041: in a script of Redis, in JSON and in JavaScript numbers are exact up to there.
     */
    static final int TURNS = 4;

    /** The last turn begins so soon after the grant: whoever waits in other clients waits for little more than one hold. */
    static final long TURNS_WITHIN = 100_000_000;

    /**
     * On a fair store where each lease needs a claim, whoever waits in this client takes a place in the store's queue so soon
     * after the grant: before, the release may give him the lock in the same request.
     */
    static final long PASSED_WITHIN = 10_000_000;

    /** The most by which a limited hold ends early to save a renewal. */
    private static final long LATENCY = 250_000_000;

    private final Claim claim;

    /** What users get: the store's token, and the turn. */
    private final long token;

    private final long acquiredAt;

    private final TokenScale tokens;

    /** How many leases the claim served before this one. */
    private final int turn;

    private final long grantedAt;

    /** The last to come into a line before the store was asked for the claim. Those behind get no turn of it. */
    private final long lastInLine;

    private final Caller caller;
    private WeakReference<Lease> handle = new WeakReference<>(null);

    /** Written under the mutex, read without: the answer to {@code isHeld()} waits for nobody. */
    private volatile State state = State.HELD;

    /** The moment from which the holder must not count on the lease any more. Written under the mutex. */
    private volatile long end;

    private Grant grant;
    private final long fixedEnd;
    private final long enough;
    private long deadline;

    /** When to look next: whether the handle is still there, and whether to renew. */
    private long nextLook;

    private boolean inFlight;
    private int unanswered;
    private Alarms.@Nullable Alarm alarm;

    private final LossSignal lossSignal = new LossSignal();

    /** Completed when the renewal in flight has come back, for one who must not send a second. */
    private @Nullable CompletableFuture<Void> landed;

    /** The first lease of a claim. */
    Hold(Grant grant, TokenScale tokens, long lastInLine, long holdAtMost, long now, Caller caller) {
        this(grant, tokens, 0, now, lastInLine, holdAtMost, start(grant, holdAtMost, now), now, caller);
    }

    /**
     * From when the limit must be covered by leases. A renewal makes a dead holder's claim outlast the limit, so none is
     * sent to make up for the latency of the acquire. A shared lease or a session can be much older than that.
     */
    private static long start(Grant grant, long holdAtMost, long now) {
        return Nanos.later(grant.since(), now - Math.min(holdAtMost / 10, LATENCY));
    }

    private Hold(
            Grant grant,
            TokenScale tokens,
            int turn,
            long grantedAt,
            long lastInLine,
            long holdAtMost,
            long since,
            long now,
            Caller caller) {
        this.claim = grant.claim();
        this.token = tokens.leaseToken(grant.token(), turn);
        this.grant = grant;
        this.tokens = tokens;
        this.turn = turn;
        this.grantedAt = grantedAt;
        this.lastInLine = lastInLine;
        this.acquiredAt = now;
        this.caller = caller;
        fixedEnd = now + holdAtMost;
        // A lease as long as the hold may last ends by itself in time: nothing of it needs to be renewed.
        enough = holdAtMost == Nanos.FOREVER ? fixedEnd : since + holdAtMost - margin(holdAtMost);
        deadline = deadline(grant);
        count();
    }

    static int turnsPerClaim(Guarantees guarantees) {
        return guarantees.claimPerLease() ? 1 : TURNS;
    }

    Claim claim() {
        return claim;
    }

    Grant grant() {
        return grant;
    }

    long token() {
        return token;
    }

    long acquiredAt() {
        return acquiredAt;
    }

    long end() {
        return end;
    }

    /** Whether the user has limited the hold, to end at {@link #limit()}. */
    boolean isLimited() {
        return fixedEnd - acquiredAt < Nanos.FOREVER;
    }

    long limit() {
        return fixedEnd;
    }

    State state() {
        return state;
    }

    Caller caller() {
        return caller;
    }

    LossSignal lossSignal() {
        return lossSignal;
    }

    /** Whether the hold has not been ended. It may have expired unnoticed. */
    boolean isActive() {
        return state == State.HELD;
    }

    boolean isExpired(long now) {
        return Nanos.reached(now, end);
    }

    void attach(Lease lease) {
        handle = new WeakReference<>(lease);
    }

    /** Whether the garbage collector has taken the user's handle. */
    boolean isLeaked() {
        return handle.get() == null;
    }

    /** Replaces the alarm with one for the next renewal or the deadline. */
    void setAlarm(Alarms alarms, Runnable action) {
        alarms.cancel(alarm);
        alarm = alarms.at(inFlight ? end : Nanos.earlier(nextLook, end), action);
    }

    void finish(State last, Alarms alarms) {
        state = last;
        alarms.cancel(alarm);
        alarm = null;
        if (landed != null) {
            landed.complete(null); // A hung renewal must not block a detach.
        }
        if (last != State.LOST) {
            lossSignal.dropSubscribers();
        }
    }

    /**
     * Whether this one may have the claim next, as it is. Only who stood in line before the store was asked: so every lease
     * that was acquired before he asked had been answered before the claim was sent, and the claim's token is larger, whatever
     * has become of the claim in the store since. And only while a renewal is neither due nor under way, so that what is
     * left of the lease is what every holder has at times.
     */
    boolean mayServe(long number, LeaseOptions options, long now) {
        return turn + 1 < tokens.turns()
                && number <= lastInLine
                && options.lease().equals(claim.lease())
                && !Nanos.reached(now, lastTurn())
                && !inFlight
                && unanswered == 0
                && !Nanos.reached(now + slack(), grant.since() + Nanos.of(grant.lease()) / 3)
                && !Nanos.reached(now, deadline);
    }

    /** When the time for turns is over, should {@link #mayServe} be true until then. */
    private long lastTurn() {
        return grantedAt + TURNS_WITHIN;
    }

    /** Until when whoever is next waits for the release and for nothing else, on a fair store. */
    long placeFrom(long number, LeaseOptions options, long now) {
        return mayServe(number, options, now) ? lastTurn() : tokens.turns() == 1 ? grantedAt + PASSED_WITHIN : now;
    }

    /** The next lease of the claim. */
    Hold next(LeaseOptions options, Caller caller, long now) {
        return new Hold(grant, tokens, turn + 1, grantedAt, lastInLine, options.holdAtMost(), now, now, caller);
    }

    /** The lower bound of the lease's end: 1 % for clocks that run at different speeds, and 2 ms for coarse ones. */
    static long deadline(Grant grant) {
        long lease = Nanos.of(grant.lease());
        return grant.since() + lease - margin(lease);
    }

    private static long margin(long lease) {
        return lease / 100 + 2_000_000;
    }

    private void count() {
        end = Nanos.earlier(deadline, fixedEnd);
        nextLook = grant.since() + Nanos.of(grant.lease()) / 3;
    }

    /** Leases looked at together if they are due within this: at most one call a second at the default lease. */
    private long slack() {
        return Nanos.of(grant.lease()) / 30;
    }

    /** Whether the confirmed lease ends before the end chosen by the user. */
    boolean needsRenewal() {
        return !Nanos.reached(deadline, enough);
    }

    /** Takes a confirmed renewal. The deadline never comes earlier: what was confirmed stays true. */
    void renewed(Grant renewed, long now) {
        grant = renewed;
        deadline = Nanos.later(deadline, deadline(renewed));
        unanswered = 0;
        count();
        // Prevents a busy loop if the backend returns an old 'since'.
        nextLook = Nanos.later(nextLook, now + slack());
    }

    boolean isRenewing() {
        return inFlight;
    }

    boolean isDue(long now) {
        return !inFlight && Nanos.reached(now, nextLook);
    }

    /** Whether to include this hold in a batch that is sent now. */
    boolean isDueSoon(long now) {
        return isDue(now + slack()) && !isExpired(now);
    }

    void skipRenewal(long now) {
        nextLook = now + Nanos.of(grant.lease()) / 3;
    }

    void renewalSent() {
        inFlight = true;
    }

    /** Completes when the current or next renewal returns, or the hold ends. */
    CompletableFuture<Void> nextRenewal() {
        if (landed == null) {
            landed = new CompletableFuture<>();
        }
        return landed;
    }

    /** Returns the future of {@link #nextRenewal}, for the caller to complete once it has applied the result. */
    @Nullable
    CompletableFuture<Void> renewalReturned() {
        inFlight = false;
        CompletableFuture<Void> waiting = landed;
        landed = null;
        return waiting;
    }

    /** Schedules a retry with exponential back-off, from a sixtieth to a tenth of the lease. */
    void renewalFailed(long now, LongUnaryOperator jitter) {
        long lease = Nanos.of(grant.lease());
        nextLook = now + jitter.applyAsLong(Math.min(lease / 10, (lease / 60) << Math.min(unanswered, 10)));
        unanswered++;
    }
}
