package dev.mortise.lock.etcd;

import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * What this client knows about one of its claims: the etcd lease, the key's revision, and whether a request may still
 * be in flight. Thread-safe.
 */
final class ClaimState {
    private LeasePool.@Nullable Lease lease;

    /** Whether a create request is unanswered, and so may still take effect. */
    private boolean unsure;

    private boolean released;

    /** The key's create revision; 0 if unknown. */
    private long created;

    /** The last key of this client that was removed while this one waited. */
    private volatile @Nullable Passing passing;

    synchronized LeasePool.@Nullable Lease lease() {
        return lease;
    }

    synchronized boolean isUnsure() {
        return unsure;
    }

    synchronized long created() {
        return created;
    }

    synchronized void entered(LeasePool.Lease on, long at) {
        lease = on;
        created = at;
    }

    /** Takes the lease in order to revoke or return it. Only one caller gets it; the others get null. */
    synchronized LeasePool.@Nullable Lease take() {
        LeasePool.Lease taken = lease;
        lease = null;
        return taken;
    }

    /** Takes the lease only if it has this id and no release has begun. */
    synchronized boolean take(long which) {
        if (released || lease == null || lease.id != which) {
            return false;
        }
        lease = null;
        return true;
    }

    /** Restores a lease that could not be revoked. */
    synchronized void putBack(LeasePool.Lease taken) {
        if (lease == null) {
            lease = taken;
        }
    }

    /** Call before sending a create request. Returns false if the claim was already released. */
    synchronized boolean enters(LeasePool.Lease on) {
        if (released) {
            return false;
        }
        lease = on;
        unsure = true;
        return true;
    }

    synchronized void sure() {
        unsure = false;
    }

    synchronized void release() {
        released = true;
    }

    /**
     * A key that this client is deleting.
     *
     * @param left the queue that the delete saw, with its send time; empty if the delete failed
     */
    record Passing(String key, CompletableFuture<Optional<Passed>> left) {}

    record Passed(Wire.Left left, long asked) {}

    @Nullable
    Passing passing() {
        return passing;
    }

    void setPassing(@Nullable Passing passing) {
        this.passing = passing;
    }
}
