package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.internal.transport.Entry;
import dev.mortise.lock.etcd.internal.transport.Ops;
import dev.mortise.lock.etcd.internal.transport.Requests;
import dev.mortise.lock.etcd.internal.transport.Transport.Result;
import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.internal.call.UninterruptibleCalls;
import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import io.etcd.jetcd.api.RangeRequest;
import io.etcd.jetcd.api.RequestOp;
import io.etcd.jetcd.api.TxnRequest;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Deletes a claim's key and marker, and can create those of the next local waiter in the same transaction.
 * Thread-safe.
 */
final class Release {
    private static final Logger LOG = System.getLogger(Release.class.getName());

    /** A local waiter, and the receiver of its grant. */
    record Successor(Claim claim, Consumer<Attempt> passed) {}

    private final Settings settings;
    private final Requests requests;
    private final Claims claims;
    private final CombinedWrites deletes;

    Release(Settings settings, Requests requests, Claims claims, CombinedWrites deletes) {
        this.settings = settings;
        this.requests = requests;
        this.claims = claims;
        this.deletes = deletes;
    }

    boolean release(Claim claim, @Nullable Successor successor) {
        StoredLayout keys = settings.keys(claim.name());
        ClaimState state = claims.get(claim);
        return UninterruptibleCalls.call(requests.shown(), "release " + keys, settings.budget(), limit -> {
            if (state == null) {
                return delete(keys, claim, null, false, limit);
            }
            if (state.needsMarker(settings.now())) {
                // The key has vanished, and the engine releases such a lost lease at once. The holder may still work
                // until its deadline, so the marker must stay to keep others out. The keeper deletes it then.
                if (claims.isClosed()) {
                    throw StoreFailure.closed();
                }
                return false;
            }
            state.beginRelease();
            try {
                claims.settle(state, limit);
                ClaimState next = successor == null ? null : prepare(state, successor.claim(), limit);
                if (successor != null && next != null) {
                    return pass(state, next, successor.passed(), limit);
                }
                return delete(keys, claim, state, false, limit);
            } finally {
                state.endRelease();
            }
        });
    }

    /**
     * Returns whether the claim held the lock.
     *
     * @param repeated whether an earlier request may have deleted the keys
     */
    private boolean delete(StoredLayout keys, Claim claim, @Nullable ClaimState state, boolean repeated, Deadline limit)
            throws StoreFailure, InterruptedException {
        CombinedWrites.Write write = new CombinedWrites.Write(
                keys, TxnRequest.newBuilder().addAllSuccess(readAndDelete(keys, claim, state)));
        Result result = deletes.send(write, repeated || state == null || !state.wasGranted(), limit);
        if (state != null) {
            claims.forget(state);
        }
        return wasFirst(result, keys.of(claim.owner()), repeated || write.isInDoubt());
    }

    /**
     * Returns a read that shows whether the claim held the lock, followed by the deletes of its keys. For a granted
     * claim it reads only the claim's own key, because no key can appear ahead of it. For any other it reads the oldest
     * keys, which is costly: every etcd member sorts the whole queue to find them.
     */
    private static List<RequestOp> readAndDelete(StoredLayout keys, Claim claim, @Nullable ClaimState state) {
        List<RequestOp> operations = new ArrayList<>();
        operations.add(Ops.get(state != null && state.wasGranted() ? ownKey(state) : Ops.oldest(keys, 2)));
        operations.addAll(ClaimWrites.deletes(keys, claim));
        return operations;
    }

    /**
     * Reads the key that was granted. If the owner has rejoined the queue since, its newer key is left out, because
     * that key need not be first.
     */
    private static RangeRequest.Builder ownKey(ClaimState state) {
        return Ops.key(state.key()).setMaxCreateRevision(state.token());
    }

    private static boolean wasFirst(Result deleted, String key, boolean repeated) throws StoreFailure {
        List<Entry> oldest = deleted.reads().get(0);
        for (Entry entry : oldest) {
            if (entry.key().equals(key)) {
                return entry.created() == oldest.get(0).created();
            }
        }
        if (repeated) {
            throw StoreFailure.temporary(
                    "an earlier request got no response and may have released the lock", "retry", Effect.POSSIBLE);
        }
        return false;
    }

    /** Returns null if the successor must send its own request. */
    private @Nullable ClaimState prepare(ClaimState state, Claim next, Deadline limit) throws InterruptedException {
        if (!requests.transport().supportsRanges()
                || state.token() == 0
                || next.limit().isPresent()
                || next.lease().compareTo(Settings.LONGEST) > 0) {
            return null;
        }
        try {
            return claims.add(next, limit.part(limit.left() / 4));
        } catch (StoreFailure e) {
            LOG.log(Level.DEBUG, "no lease for the next local waiter", e);
            return null;
        }
    }

    /** Deletes the claim's keys and, if no other claim is queued, creates those of {@code next}. */
    private boolean pass(ClaimState state, ClaimState next, Consumer<Attempt> passed, Deadline limit)
            throws StoreFailure, InterruptedException {
        TxnRequest.Builder request = ClaimWrites.create(next)
                .addCompare(Ops.createdAt(state.key(), state.token()))
                .addCompare(Ops.allCreatedAt(state.keys(), state.token()))
                .addAllSuccess(ClaimWrites.deletes(state.keys(), state.claim()))
                .addAllFailure(readAndDelete(state.keys(), state.claim(), state));
        try {
            Result result;
            try {
                result = claims.create(next, request, true, limit);
            } catch (StoreFailure e) {
                // A full database or an ended lease must not prevent the release.
                if (e.isUnavailable()) {
                    throw e;
                }
                claims.remove(next, limit);
                return delete(state.keys(), state.claim(), state, next.isInDoubt() || e.mayHaveTakenEffect(), limit);
            }
            claims.forget(state);
            if (!result.succeeded()) {
                claims.abandon(next, limit);
                return wasFirst(result, state.key(), next.isInDoubt());
            }
            if (settings.now() - next.since() > next.lease().nanos() / 2) {
                claims.remove(next, limit);
            } else {
                passed.accept(Attempt.granted(next.grant(settings.now())));
            }
            return true;
        } catch (StoreFailure e) {
            throw e.orEffect(true);
        } finally {
            next.endAcquire(settings.now());
        }
    }
}
