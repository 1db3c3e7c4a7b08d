package dev.mortise.lock;

import dev.mortise.lock.internal.Nanos;
import java.time.Duration;

/**
 * What is asked for: the lease, and how long to hold at most.
 *
 * @param holdAtMost in nanoseconds; {@link Nanos#FOREVER} for no limit
 */
record LeaseOptions(Duration lease, long holdAtMost) {
    /** Checks a user's patience, and converts it to nanoseconds. */
    static long patience(Duration patience) {
        if (patience.isNegative()) {
            throw new IllegalArgumentException("patience must not be negative: " + patience);
        }
        return Nanos.of(patience);
    }
}
