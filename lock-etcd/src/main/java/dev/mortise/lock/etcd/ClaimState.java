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

    /** An entering that was sent, and is not answered: it may be on its way. */
    private boolean unsure;

    private boolean released;

    /** Of the own key; 0 if none is known. */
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

    /** For whoever ends it or gives it back: one alone. Null if somebody else has it. */
    synchronized LeasePool.@Nullable Lease take() {
        LeasePool.Lease taken = lease;
        lease = null;
        return taken;
    }

    /** The same if it is this one, and no release has begun. */
    synchronized boolean take(long which) {
        if (released || lease == null || lease.id != which) {
            return false;
        }
        lease = null;
        return true;
    }

    /** It could not be ended. */
    synchronized void putBack(LeasePool.Lease taken) {
        if (lease == null) {
            lease = taken;
        }
    }

    /** Before it is sent. False if its release came first. */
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
     * A key that this client is removing.
     *
     * @param left what was there then, and when that was asked for; empty if it is not known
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
