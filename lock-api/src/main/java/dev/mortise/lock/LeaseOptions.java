package dev.mortise.lock;

import dev.mortise.lock.internal.Nanos;
import java.time.Duration;

/**
 * The lease length that a caller requests, and the limit of its hold.
 *
 * @param holdAtMost in nanoseconds; {@link Nanos#FOREVER} for no limit
 */
record LeaseOptions(Duration lease, long holdAtMost) {
    LeaseOptions withLease(Duration other) {
        return new LeaseOptions(other, holdAtMost);
    }

    /** Checks a user's patience, and converts it to nanoseconds. */
    static long patience(Duration patience) {
        if (patience.isNegative()) {
            throw new IllegalArgumentException("patience must not be negative: " + patience);
        }
        return Nanos.of(patience);
    }
}
