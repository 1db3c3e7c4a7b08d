package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.ClaimState.Passed;
import dev.mortise.lock.etcd.ClaimState.Passing;
import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** One claim's key in the queue of a name, during one acquire: creating it, reading its position, and removing it. */
final class QueueEntry {
    private static final Logger LOG = System.getLogger(QueueEntry.class.getName());

    /** The retry delay suggested to the engine. */
    private static final Duration PAUSE = Duration.ofMillis(20);

    /** Longer ago than any lease is long. */
    private static final long YEARS = TimeUnit.DAYS.toNanos(3_650);

    private final long seconds;
    private final StoredLayout keys;
    private final String key;
    private final ClaimState state;
    private final Settings settings;
    private final Wire wire;
    private final LeasePool pool;
    private final Claims claims;
    private final Claim claim;

    QueueEntry(Settings settings, Wire wire, LeasePool pool, Claims claims, Claim claim) {
        this.settings = settings;
        this.wire = wire;
        this.pool = pool;
        this.claims = claims;
        this.claim = claim;
        seconds = Settings.seconds(claim);
        keys = settings.keys(claim.name());
        key = keys.of(claim.owner());
        state = claims.getOrCreate(key);
    }

    long seconds() {
        return seconds;
    }

    StoredLayout keys() {
        return keys;
    }

    String key() {
        return key;
    }

    ClaimState state() {
        return state;
    }

    /** Creates the key. Retries with a new lease if the first has expired. */
    Wire.Line enter(boolean ifFree, Deadline limit) throws StoreFailure, InterruptedException {
        for (int i = 0; ; i++) {
            LeasePool.Lease lease = state.lease();
            if (lease == null) {
                lease = i == 0 ? pool.take(seconds, limit) : pool.make(seconds, limit);
            }
            boolean before = state.isUnsure();
            if (!state.enters(lease)) {
                pool.giveBack(lease);
                throw StoreFailure.alreadyReleased();
            }
            Wire.Line line;
            long sent = System.nanoTime();
            try {
                line = wire.enter(keys, claim.owner(), StoredLayout.value(lease.seconds), lease.id, ifFree, limit);
            } catch (Wire.LeaseGone e) {
                // No request on this lease can take effect any more.
                state.sure();
                boolean unused = state.take(lease.id);
                if (i == 2) {
                    throw e;
                }
                continue;
            } catch (StoreFailure e) {
                if (!e.mayHaveTakenEffect() && !before) {
                    state.sure();
                }
                throw e;
            }
            if (!before) {
                state.sure();
            }
            lease.verify(line.term(), sent);
            Wire.Entry own = line.own();
            if (own == null) {
                return line;
            }
            if (own.lease() == lease.id) {
                state.entered(lease, own.created());
                return line;
            }
            // An earlier call created the key, on a lease of unknown age.
            LeasePool.Lease its = new LeasePool.Lease(
                    own.lease(),
                    StoredLayout.seconds(own.value()),
                    seconds,
                    settings.context().nanoTime() - YEARS);
            pool.giveBack(lease);
            state.entered(its, own.created());
            state.sure();
            return line;
        }
    }

    Wire.Line again(Deadline limit) throws StoreFailure, InterruptedException {
        // Revoking the lease also deletes the key, if it still exists.
        claims.end(state, limit);
        return enter(false, limit);
    }

    /**
     * Reads the queue. If the last keep-alive is old, sends one first, which the read then verifies.
     *
     * <p>After a watch event ({@code told}), a serializable read comes first, because a quorum read waits for pending
     * writes. A stale result is safe: keys are ordered by creation, so none can appear ahead later. That read proves
     * nothing about the lease.
     */
    Wire.Line look(boolean told, Deadline limit) throws StoreFailure, InterruptedException {
        LeasePool.Lease lease = state.lease();
        if (lease == null) {
            return new Wire.Line(null, false, null, 0);
        }
        long sent = settings.context().nanoTime();
        if (told && lease.age(sent) < lease.nanos() / 2) {
            Wire.Line line = wire.look(keys, claim.owner(), state.created(), true, limit);
            if (line.own() != null && line.own().created() == state.created() && line.ahead() == null) {
                return line;
            }
        }
        long left = 1;
        if (lease.age(sent) > lease.nanos() / 6) {
            Wire.Proof proof = wire.beat(lease.id).await(limit.part(limit.left() / 2));
            lease.beaten(sent, proof);
            left = proof.seconds();
        }
        long asked = System.nanoTime();
        Wire.Line line = wire.look(keys, claim.owner(), state.created(), false, limit);
        lease.verify(line.term(), asked);
        // The key can briefly outlive its lease, and a new leader may not know the lease yet.
        return left == 0 ? new Wire.Line(null, false, line.ahead(), line.term()) : line;
    }

    /**
     * Returns the queue as seen by this client's delete of the key ahead, which saves a read. Returns null if there
     * was no such delete, or this key was not next.
     */
    Wire.@Nullable Line passed(Wire.Entry ahead, Deadline limit) throws InterruptedException {
        Passing passing = state.passing();
        LeasePool.Lease lease = state.lease();
        if (passing == null || lease == null || !passing.key().equals(ahead.key())) {
            return null;
        }
        state.setPassing(null);
        try {
            Optional<Passed> left = limit.await(passing.left());
            Passed passed = left == null ? null : left.orElse(null);
            Wire.Entry next = passed == null ? null : passed.left().next();
            if (passed == null || next == null || !next.key().equals(key) || next.created() != state.created()) {
                return null;
            }
            lease.verify(passed.left().term(), passed.asked());
            return new Wire.Line(next, false, null, passed.left().term());
        } catch (ExecutionException e) {
            throw new IllegalStateException(e);
        }
    }

    /**
     * Returns the grant, counted from the last verified keep-alive. Sends another if half of the lease has passed.
     *
     * @return null if the claim has ended meanwhile; it then has no lease
     */
    @Nullable
    Attempt granted(long created, Deadline limit) throws StoreFailure, InterruptedException {
        LeasePool.Lease lease = state.lease();
        if (lease == null) {
            throw new IllegalStateException("granted without a lease: " + keys);
        }
        while (lease.age(settings.context().nanoTime()) > lease.nanos() / 2) {
            if (limit.isOver()) {
                throw Failures.late(wire.shown(), true, null);
            }
            Wire.Line line = look(false, limit);
            if (line.own() == null || line.own().created() != created) {
                claims.end(state, limit);
                return null;
            }
        }
        return Attempt.granted(claim.granted(lease.length(), created, lease.since()));
    }

    static Attempt held(Wire.@Nullable Entry by) throws StoreFailure {
        // The full lease is an upper bound; the exact remainder would cost a round trip.
        return by == null
                ? Attempt.held(PAUSE)
                : Attempt.held(PAUSE, Duration.ofSeconds(StoredLayout.seconds(by.value())));
    }

    /** Leaves the queue at the end of the patience. */
    Attempt giveUp(Deadline limit) throws StoreFailure, InterruptedException {
        Wire.Left left = wire.leave(keys, claim.owner(), limit);
        claims.forget(key, state, left, limit);
        Wire.Entry oldest = left.oldest();
        return held(oldest == null || oldest.key().equals(key) ? null : oldest);
    }

    /** Leaves the queue after an interrupt. If that fails, the engine's release does it. */
    void withdraw() {
        try (Deadline limit = Deadline.uninterruptible(settings.budget())) {
            state.release();
            if (state.lease() != null) {
                claims.forget(key, state, wire.leave(keys, claim.owner(), limit), limit);
            }
        } catch (StoreFailure e) {
            LOG.log(Level.DEBUG, "leaving the line after an interrupt", e);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }
}
