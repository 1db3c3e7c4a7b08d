package dev.mortise.lock.redis;

import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import java.time.Duration;

/**
 * The configuration of one backend.
 *
 * @param store the name for messages, without secrets
 * @param replicas how many replicas must acknowledge a grant; 0 for none
 * @param slotted whether the names are spread over a Cluster
 */
record Settings(String store, String prefix, int replicas, boolean slotted, BackendContext context) {
    static final Duration SHORTEST_LEASE = Duration.ofMillis(100);
    static final Duration LONGEST_LEASE = Duration.ofDays(365);

    StoredLayout keys(String name) {
        return StoredLayout.of(prefix, name);
    }

    int slot(StoredLayout keys) {
        return slotted ? keys.slot() : 0;
    }

    /** Returns the lease in milliseconds, rounded up, and at least {@link #SHORTEST_LEASE}. */
    static long leaseMillis(Claim claim) {
        if (claim.lease().compareTo(LONGEST_LEASE) > 0) {
            throw new IllegalArgumentException("lease must be at most " + LONGEST_LEASE + ": " + claim.lease());
        }
        long millis = claim.lease().plusNanos(999_999).toMillis();
        return Math.max(millis, SHORTEST_LEASE.toMillis());
    }
}
