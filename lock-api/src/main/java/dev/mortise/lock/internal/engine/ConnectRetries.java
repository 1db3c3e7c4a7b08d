package dev.mortise.lock.internal.engine;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Nanos;
import java.time.Duration;
import java.util.OptionalLong;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/** Retries a connect that timed out, because a JVM that still loads the driver can miss the call timeout. */
public final class ConnectRetries {
    /** Counts from the first failure, because loading can take longer. It allows one retry at the default timeout. */
    private static final Duration WINDOW = Duration.ofSeconds(2);

    private ConnectRetries() {}

    /** Retries transient failures that took long enough to be timeouts, unless the thread is interrupted. */
    public static <T> T connect(Supplier<T> attempt, Duration callTimeout, LongSupplier ticker) {
        // A backend may give a single request as little as a quarter of the call timeout.
        long shortestTimeout = Nanos.of(callTimeout) / 4;
        OptionalLong firstFailure = OptionalLong.empty();
        while (true) {
            long start = ticker.getAsLong();
            try {
                return attempt.get();
            } catch (LockStoreException e) {
                long now = ticker.getAsLong();
                long since = firstFailure.orElse(now);
                boolean timedOut = e.isTransient() && now - start >= shortestTimeout;
                if (!timedOut
                        || now - since >= Nanos.of(WINDOW)
                        || Thread.currentThread().isInterrupted()) {
                    throw e;
                }
                firstFailure = OptionalLong.of(since);
            }
        }
    }
}
