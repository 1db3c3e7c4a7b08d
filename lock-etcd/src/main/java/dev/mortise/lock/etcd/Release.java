package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.ClaimState.Passed;
import dev.mortise.lock.etcd.ClaimState.Passing;
import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.Optional;
import java.util.function.Consumer;

/** Deletes a claim's key, and can create the next local waiter's key in the same transaction. Thread-safe. */
final class Release {
    private static final Logger LOG = System.getLogger(Release.class.getName());

    private final Settings settings;
    private final Wire wire;
    private final LeasePool pool;
    private final Claims claims;

    Release(Settings settings, Wire wire, LeasePool pool, Claims claims) {
        this.settings = settings;
        this.wire = wire;
        this.pool = pool;
        this.claims = claims;
    }

    boolean release(Claim claim) {
        return release(claim, (keys, state, limit) -> wire.leave(keys, claim.owner(), limit));
    }

    boolean release(Claim claim, Claim next, Consumer<Attempt> passed) {
        return release(claim, (keys, state, limit) -> pass(claim, keys, state, next, passed, limit));
    }

    private boolean release(Claim claim, Removal removal) {
        StoredLayout keys = settings.keys(claim.name());
        String tried = "release " + keys;
        String key = keys.of(claim.owner());
        ClaimState state = claims.getOrCreate(key);
        state.release();
        Passing passing = claims.startRelease(keys, key, state);
        try (Deadline limit = Deadline.uninterruptible(settings.budget())) {
            long asked = System.nanoTime();
            Wire.Left left = removal.of(keys, state, limit);
            passing.left().complete(Optional.of(new Passed(left, asked)));
            claims.forget(key, state, left, limit);
            Wire.Entry own = left.own();
            if (own == null && left.again()) {
                throw StoreFailure.temporary(
                        "an earlier request had no answer, and may have ended it", "ask again", true, null);
            }
            return own != null
                    && left.oldest() != null
                    && own.key().equals(left.oldest().key());
        } catch (StoreFailure e) {
            throw e.toException(wire.shown(), tried);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        } finally {
            claims.endRelease(keys, passing);
        }
    }

    private interface Removal {
        Wire.Left of(StoredLayout keys, ClaimState state, Deadline limit) throws StoreFailure, InterruptedException;
    }

    /**
     * Deletes the key and, if no other key is queued, creates the key of {@code next} in the same transaction. Without
     * a response, the new key's lease is revoked first, so that a late transaction fails as a whole.
     */
    private Wire.Left pass(
            Claim claim, StoredLayout keys, ClaimState state, Claim next, Consumer<Attempt> passed, Deadline limit)
            throws StoreFailure, InterruptedException {
        LeasePool.Lease lease = null;
        if (state.created() != 0 && next.lease().compareTo(Settings.LONGEST) <= 0) {
            try {
                lease = pool.take(Settings.seconds(next), limit.part(limit.left() / 4));
            } catch (StoreFailure e) {
                LOG.log(Level.DEBUG, "no lease for the next one, who asks himself", e);
            }
        }
        if (lease == null) {
            return wire.leave(keys, claim.owner(), limit);
        }
        String key = keys.of(next.owner());
        ClaimState its = new ClaimState();
        boolean unused = its.enters(lease);
        claims.put(key, its);
        Wire.Left left = null;
        boolean gone = false;
        try {
            long sent = System.nanoTime();
            left = wire.pass(
                    keys,
                    claim.owner(),
                    state.created(),
                    next.owner(),
                    StoredLayout.value(lease.seconds),
                    lease.id,
                    limit.part(limit.left() / 3));
            Wire.Entry made = left == null ? null : left.next();
            if (left == null || made == null || !made.key().equals(key)) {
                its.sure();
            } else {
                its.entered(lease, made.created());
                lease.verify(left.term(), sent);
                if (lease.age(settings.context().nanoTime()) <= lease.nanos() / 2) {
                    its.sure();
                    passed.accept(Attempt.granted(next.granted(lease.length(), made.created(), lease.since())));
                    return left;
                }
            }
        } catch (Wire.LeaseGone e) {
            gone = true;
        } catch (StoreFailure e) {
            LOG.log(Level.DEBUG, "a release that was to enter the next one", e);
            if (!e.mayHaveTakenEffect()) {
                its.sure();
            }
        }
        boolean unsure = its.isUnsure() && !gone;
        if (unsure) {
            try {
                claims.end(its, limit);
            } catch (StoreFailure e) {
                throw e.orEffect(true);
            }
        } else if (!gone) {
            pool.giveBack(lease);
        }
        claims.remove(key, its);
        if (left != null) {
            return left;
        }
        left = wire.leave(keys, claim.owner(), limit);
        return new Wire.Left(left.own(), left.oldest(), left.next(), left.term(), left.again() || unsure);
    }
}
