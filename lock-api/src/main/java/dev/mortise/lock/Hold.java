package dev.mortise.lock;

import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import java.lang.ref.WeakReference;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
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

    final Claim claim;

    /** What users get: the store's token, and the turn. */
    final long token;

    final long acquiredAt;

    /** How many leases the claim may serve: {@link #TURNS}, or one. */
    private final int turns;

    /** How many it served before this one. */
    private final int turn;

    private final long grantedAt;

    /** The last to come into a line before the store was asked for the claim. Those behind get no turn of it. */
    final long lastInLine;

    final long threadId;
    final Throwable acquiredHere;
    WeakReference<Lease> handle = new WeakReference<>(null);

    /** Written under the mutex, read without: the answer to {@code isHeld()} waits for nobody. */
    volatile State state = State.HELD;

    /** The moment from which the holder must not count on the lease any more. Written under the mutex. */
    volatile long end;

    Grant grant;
    private final long fixedEnd;
    private final long enough;
    private long deadline;

    /** When to look next: whether the handle is still there, and whether to renew. */
    long nextLook;

    boolean inFlight;
    int unanswered;
    Alarms.@Nullable Alarm alarm;

    @Nullable
    Loss loss;

    /** The handle, from when somebody wants to hear of the loss. */
    @Nullable
    Lease keep;

    final List<Consumer<? super Loss>> onLoss = new ArrayList<>(0);

    @Nullable
    CompletableFuture<Loss> lost;

    /** Completed when the renewal in flight has come back, for one who must not send a second. */
    @Nullable
    CompletableFuture<Void> landed;

    /** The first lease of a claim. */
    Hold(Grant grant, int turns, long lastInLine, long holdAtMost, long now, long threadId, Throwable acquiredHere) {
        this(grant, turns, 0, now, lastInLine, holdAtMost, grant.since(), now, threadId, acquiredHere);
    }

    private Hold(
            Grant grant,
            int turns,
            int turn,
            long grantedAt,
            long lastInLine,
            long holdAtMost,
            long since,
            long now,
            long threadId,
            Throwable acquiredHere) {
        this.claim = grant.claim();
        this.token = grant.token() * turns + turn;
        this.grant = grant;
        this.turns = turns;
        this.turn = turn;
        this.grantedAt = grantedAt;
        this.lastInLine = lastInLine;
        this.acquiredAt = now;
        this.threadId = threadId;
        this.acquiredHere = acquiredHere;
        fixedEnd = now + holdAtMost;
        // A lease as long as the hold may last ends by itself in time: nothing of it needs to be renewed.
        enough = holdAtMost == Nanos.FOREVER ? fixedEnd : since + holdAtMost - margin(holdAtMost);
        deadline = deadline(grant);
        count();
    }

    /**
     * Whether this one may have the claim next, as it is. Only who stood in line before the store was asked: so every lease
     * that was acquired before he asked had been answered before the claim was sent, and the claim's token is larger, whatever
     * has become of the claim in the store since. And only while a renewal is neither due nor under way, so that what is
     * left of the lease is what every holder has at times.
     */
    boolean mayServe(Waiter next, long now) {
        return turn + 1 < turns
                && next.number <= lastInLine
                && next.terms.lease().equals(claim.lease())
                && !Nanos.reached(now, lastTurn())
                && !inFlight
                && unanswered == 0
                && !Nanos.reached(now + slack(), grant.since() + Nanos.of(grant.lease()) / 3)
                && !Nanos.reached(now, deadline);
    }

    /** When the time for turns is over, should {@link #mayServe} be true until then. */
    long lastTurn() {
        return grantedAt + TURNS_WITHIN;
    }

    /** Until when whoever is next waits for the release and for nothing else, on a fair store. */
    long placeFrom(Waiter next, long now) {
        return mayServe(next, now) ? lastTurn() : turns == 1 ? grantedAt + PASSED_WITHIN : now;
    }

    /** The next lease of the claim. */
    Hold next(Waiter of, long now) {
        return new Hold(
                grant,
                turns,
                turn + 1,
                grantedAt,
                lastInLine,
                of.terms.holdAtMost(),
                now,
                now,
                of.threadId,
                of.acquiredHere);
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
    long slack() {
        return Nanos.of(grant.lease()) / 30;
    }

    /** Whether the confirmed lease ends before the end chosen by the user. */
    boolean needsRenewal() {
        return !Nanos.reached(deadline, enough);
    }

    /** Takes a confirmed renewal. The deadline never comes earlier: what was confirmed stays true. */
    void renewed(Grant renewed) {
        grant = renewed;
        deadline = Nanos.later(deadline, deadline(renewed));
        unanswered = 0;
        count();
    }
}
