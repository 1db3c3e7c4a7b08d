package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.ClaimState.Passing;
import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;

/**
 * This client's claims by key. It connects a release to a local waiter for the same name, and returns or revokes the
 * lease of an ended claim. Thread-safe.
 */
final class Claims {
    /** By key. */
    private final Map<String, ClaimState> states = new ConcurrentHashMap<>();

    /** The latest local waiter for each name. */
    private final Map<String, ClaimState> waiting = new ConcurrentHashMap<>();

    /** The delete in progress for each name. Written before {@link #waiting} is read, and read after it is written. */
    private final Map<String, Passing> leaving = new ConcurrentHashMap<>();

    private final Wire wire;
    private final LeasePool pool;

    Claims(Wire wire, LeasePool pool) {
        this.wire = wire;
        this.pool = pool;
    }

    @Nullable
    ClaimState get(String key) {
        return states.get(key);
    }

    ClaimState getOrCreate(String key) {
        return states.computeIfAbsent(key, any -> new ClaimState());
    }

    void put(String key, ClaimState state) {
        states.put(key, state);
    }

    void remove(String key, ClaimState state) {
        states.remove(key, state);
    }

    int size() {
        return states.size();
    }

    void clear() {
        states.clear();
    }

    void startWaiting(StoredLayout keys, ClaimState state) {
        waiting.put(keys.start(), state);
        // A concurrent release is either seen here, or sees the waiter.
        state.setPassing(leaving.get(keys.start()));
    }

    void stopWaiting(StoredLayout keys, ClaimState state) {
        waiting.remove(keys.start(), state);
        state.setPassing(null);
    }

    Passing startRelease(StoredLayout keys, String key, ClaimState state) {
        Passing passing = new Passing(key, new CompletableFuture<>());
        leaving.put(keys.start(), passing);
        ClaimState next = waiting.get(keys.start());
        if (next != null && next != state) {
            next.setPassing(passing);
        }
        return passing;
    }

    void endRelease(StoredLayout keys, Passing passing) {
        leaving.remove(keys.start(), passing);
        passing.left().complete(Optional.empty());
    }

    /**
     * Drops a claim whose key is gone. Its lease is pooled only if no request can still put a key on it.
     *
     * @param left the result of the delete; null if no key was created
     */
    void forget(String key, ClaimState state, Wire.@Nullable Left left, Deadline limit)
            throws StoreFailure, InterruptedException {
        LeasePool.Lease lease = state.take();
        if (lease != null) {
            Wire.Entry own = left == null ? null : left.own();
            boolean clean = left == null || (own != null && own.lease() == lease.id && !left.again());
            if (!pool.takesBack(lease, clean && !state.isUnsure())) {
                end(state, lease, limit);
            }
        } else if (left != null && left.own() != null) {
            Future<?> unused = wire.revokeSoon(left.own().lease());
        }
        states.remove(key, state);
    }

    /** Revokes a lease taken from the claim, and puts it back on failure. */
    private void end(ClaimState state, LeasePool.Lease lease, Deadline limit)
            throws StoreFailure, InterruptedException {
        boolean ended = false;
        try {
            wire.revoke(lease.id, limit);
            ended = true;
        } finally {
            if (!ended) {
                state.putBack(lease);
            }
        }
    }

    void end(ClaimState state, Deadline limit) throws StoreFailure, InterruptedException {
        LeasePool.Lease lease = state.take();
        if (lease != null) {
            end(state, lease, limit);
        }
    }
}
