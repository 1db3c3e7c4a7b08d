package dev.mortise.lock.internal.engine;

import dev.mortise.lock.internal.Nanos;
import java.time.Duration;

/**
 * The lease length that a caller requests, and the limit of its hold.
 *
 * @param holdAtMost in nanoseconds; {@link Nanos#FOREVER} for no limit
 * @param reported whether listeners are told of the wait and of the lease's start and end. A recipe's own steps are
 *     not what the user did, so it reports through {@code ReportedCall} instead
 */
public record LeaseOptions(Duration lease, long holdAtMost, boolean reported) {
    public LeaseOptions(Duration lease, long holdAtMost) {
        this(lease, holdAtMost, true);
    }

    public LeaseOptions unreported() {
        return new LeaseOptions(lease, holdAtMost, false);
    }

    public LeaseOptions withLease(Duration other) {
        return new LeaseOptions(other, holdAtMost, reported);
    }

    /** Checks a user's patience, and converts it to nanoseconds. */
    public static long patience(Duration patience) {
        if (patience.isNegative()) {
            throw new IllegalArgumentException("patience must not be negative: " + patience);
        }
        return Nanos.of(patience);
    }
}
