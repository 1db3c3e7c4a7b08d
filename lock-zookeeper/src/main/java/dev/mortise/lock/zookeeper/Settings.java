package dev.mortise.lock.zookeeper;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.zookeeper.internal.connection.Connector;
import dev.mortise.lock.zookeeper.internal.connection.Sessions;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/**
 * The configuration of one backend.
 *
 * @param shortest the servers' shortest session timeout, in nanoseconds
 * @param lastNumber the first sequence number that is too close to overflow to be used
 * @param linger the nanoseconds for which an unused container stays
 */
record Settings(String store, StoredLayout paths, BackendContext context, long shortest, long lastNumber, long linger) {

    static final Duration LONGEST_LEASE = Duration.ofDays(1);

    long callTimeout() {
        return context.callTimeout().toNanos();
    }

    /** The lease in nanoseconds, rounded up to milliseconds and raised to the shortest session. */
    long leaseNanos(Claim claim) {
        if (claim.lease().compareTo(LONGEST_LEASE) > 0) {
            throw new IllegalArgumentException("lease is longer than " + LONGEST_LEASE + ": " + claim.lease());
        }
        long millis = (claim.lease().toNanos() + 999_999) / 1_000_000;
        return Math.max(TimeUnit.MILLISECONDS.toNanos(millis), shortest);
    }

    Sessions newSessions(Connector connector) {
        return new Sessions(store, paths.root(), shortest, context, connector);
    }

    LockStoreException failed(String call, String name, StoreFailure e) {
        return e.toException(store, call + " '" + Claim.printable(name) + "'");
    }
}
