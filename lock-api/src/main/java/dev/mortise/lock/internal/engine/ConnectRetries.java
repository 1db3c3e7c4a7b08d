package dev.mortise.lock.internal.engine;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.internal.Retries;
import java.time.Duration;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/** Retries a connect that timed out, because a JVM that still loads the driver can miss the call timeout. */
public final class ConnectRetries {
    /**
     * How long retries may start. It counts from the first failure, because loading a driver can make the first attempt
     * take longer than this. At the default call timeout, it allows one retry.
     */
    private static final Duration WINDOW = Duration.ofSeconds(2);

    private final LongSupplier ticker;
    private final long shortestTimeout;
    private long attemptStart;
    private long firstFailure;

    private ConnectRetries(Duration callTimeout, LongSupplier ticker) {
        this.ticker = ticker;
        // A backend may give a single request as little as a quarter of the call timeout.
        shortestTimeout = Nanos.of(callTimeout) / 4;
        attemptStart = ticker.getAsLong();
    }

    /** Retries transient failures that took long enough to be timeouts, unless the thread is interrupted. */
    public static <T> T connect(Supplier<T> attempt, Duration callTimeout, LongSupplier ticker) {
        return Retries.on(LockStoreException.class, new ConnectRetries(callTimeout, ticker)::retries)
                .call(attempt::get);
    }

    private boolean retries(LockStoreException failure, int attempts) {
        long now = ticker.getAsLong();
        if (attempts == 1) {
            firstFailure = now;
        }
        boolean timedOut = failure.isTransient() && now - attemptStart >= shortestTimeout;
        attemptStart = now;
        return timedOut
                && now - firstFailure < Nanos.of(WINDOW)
                && !Thread.currentThread().isInterrupted();
    }
}
