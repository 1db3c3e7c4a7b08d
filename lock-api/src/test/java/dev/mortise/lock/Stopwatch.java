package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;

/**
 * Measures elapsed time for a test whose subject is a time limit. All such tests share one allowance for a busy machine: a
 * fixed part, and a multiple of the scheduling delay that this JVM has measured since the start.
 */
public final class Stopwatch {
    private static final Duration FIXED = Duration.ofMillis(2_500);
    private static final long STEP_NANOS = Duration.ofMillis(10).toNanos();

    /** The caller, the driver, a proxy and the server can each be delayed in turn. */
    private static final int PARTIES = 4;

    /** The total time, in nanoseconds, by which a sleeping thread has overslept. */
    private static final AtomicLong LAG = new AtomicLong();

    static {
        Thread meter = new Thread(Stopwatch::measureLag, "test-lag-meter");
        meter.setDaemon(true);
        meter.start();
    }

    private final long started = System.nanoTime();
    private final long lagAtStart = LAG.get();

    private Stopwatch() {}

    public static Stopwatch start() {
        return new Stopwatch();
    }

    public Duration elapsed() {
        return Duration.ofNanos(System.nanoTime() - started);
    }

    /** How late an event since the start may be because of the machine. */
    public Duration allowance() {
        return FIXED.plusNanos(PARTIES * (LAG.get() - lagAtStart));
    }

    /**
     * Fails if more than the limit and the allowance have elapsed. The allowance hides an error of a few seconds, so the
     * bug under test must wait for something far longer, such as a lease of a minute or a fault that outlasts the call.
     * To detect a smaller error, assert the timeout that was sent.
     */
    public void assertWithin(Duration limit) {
        Duration elapsed = elapsed();
        Duration allowance = allowance();
        assertThat(elapsed)
                .as("elapsed time, with a limit of %s and an allowance of %s", limit, allowance)
                .isLessThan(limit.plus(allowance));
    }

    private static void measureLag() {
        while (true) {
            long before = System.nanoTime();
            LockSupport.parkNanos(STEP_NANOS);
            LAG.addAndGet(Math.max(0, System.nanoTime() - before - STEP_NANOS));
        }
    }
}
