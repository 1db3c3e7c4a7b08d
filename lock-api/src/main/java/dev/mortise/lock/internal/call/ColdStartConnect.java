package dev.mortise.lock.internal.call;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Nanos;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/** Retries a connect that timed out, because a JVM that still loads the driver can miss the call timeout. */
public final class ColdStartConnect {
    /**
     * How long retries may start. It counts from the first failure, because loading a driver can make the first attempt
     * take longer than this. If an attempt takes the whole default call timeout, it allows one retry.
     */
    private static final Duration WINDOW = Duration.ofSeconds(2);

    /** The window of a JVM that is so slow that it still loads classes during its retry, as in a small container. */
    private static final Duration SLOW_JVM_WINDOW = Duration.ofSeconds(30);

    /** A retry on a silent store loads hardly any class, and one in a slow JVM hundreds. */
    private static final int MANY_CLASSES = 50;

    private final LongSupplier ticker;
    private final LongSupplier loadedClasses;
    private final long shortestTimeout;
    private long attemptStart;
    private long firstFailure;
    private long classesAtFirstFailure;

    private ColdStartConnect(Duration callTimeout, LongSupplier ticker, LongSupplier loadedClasses) {
        this.ticker = ticker;
        this.loadedClasses = loadedClasses;
        // A backend may give a single request as little as a quarter of the call timeout.
        shortestTimeout = Nanos.of(callTimeout) / 4;
        attemptStart = ticker.getAsLong();
    }

    /** Retries transient failures that took long enough to be timeouts, unless the thread is interrupted. */
    public static <T> T connect(Supplier<T> attempt, Duration callTimeout) {
        return connect(attempt, callTimeout, System::nanoTime, ColdStartConnect::loadedClasses);
    }

    static <T> T connect(Supplier<T> attempt, Duration callTimeout, LongSupplier ticker, LongSupplier loadedClasses) {
        return RetryLoop.on(LockStoreException.class, new ColdStartConnect(callTimeout, ticker, loadedClasses)::retries)
                .call(attempt::get);
    }

    private boolean retries(LockStoreException failure, int attempts) {
        long now = ticker.getAsLong();
        boolean timedOut = failure.isTransient() && now - attemptStart >= shortestTimeout;
        if (!timedOut || Thread.currentThread().isInterrupted()) {
            return false;
        }
        if (attempts == 1) {
            firstFailure = now;
            classesAtFirstFailure = loadedClasses.getAsLong();
        }
        // The first count loads classes itself, and that time is not the next attempt's.
        attemptStart = ticker.getAsLong();
        boolean isSlowJvm = loadedClasses.getAsLong() - classesAtFirstFailure >= MANY_CLASSES;
        return now - firstFailure < Nanos.of(isSlowJvm ? SLOW_JVM_WINDOW : WINDOW);
    }

    private static long loadedClasses() {
        try {
            return ManagementFactory.getClassLoadingMXBean().getTotalLoadedClassCount();
        } catch (NoClassDefFoundError e) {
            return 0; // The runtime lacks java.management.
        }
    }
}
