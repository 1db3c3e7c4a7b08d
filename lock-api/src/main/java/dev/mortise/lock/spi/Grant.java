package dev.mortise.lock.spi;

import java.time.Duration;
import java.util.Objects;

/**
 * The store's acceptance of a claim: a fencing token, a lease length, and the time from which the lease counts.
 * Immutable.
 */
public final class Grant {
    private final Claim claim;
    private final Duration lease;
    private final long token;
    private final long since;

    Grant(Claim claim, Duration lease, long token, long since) {
        this.claim = claim;
        this.lease = Objects.requireNonNull(lease, "lease");
        this.token = token;
        this.since = since;
        if (lease.isNegative()) {
            throw new IllegalArgumentException("lease must not be negative: " + lease);
        }
        if (token <= 0) {
            throw new IllegalArgumentException("token must be positive: " + token);
        }
    }

    /** Returns this grant after a renewal, with the same lease length and a later {@code since}. */
    public Grant renewed(long since) {
        return new Grant(claim, lease, token, since);
    }

    /** Returns this grant after a renewal for which the store chose another lease length. */
    public Grant renewed(Duration lease, long since) {
        return new Grant(claim, lease, token, since);
    }

    public Claim claim() {
        return claim;
    }

    public String name() {
        return claim.name();
    }

    public String owner() {
        return claim.owner();
    }

    /** How long the holder may rely on the lock, from {@link #since()}. It may differ from the requested length. */
    public Duration lease() {
        return lease;
    }

    /** The fencing token. It is positive and unique to the grant, and renewals do not change it. */
    public long token() {
        return token;
    }

    /**
     * A reading of {@link BackendContext#nanoTime()}, taken before the backend sent the last request that is known to
     * have started or restarted the lease.
     */
    public long since() {
        return since;
    }

    @Override
    public String toString() {
        return claim + " token " + token + " lease " + lease;
    }
}
