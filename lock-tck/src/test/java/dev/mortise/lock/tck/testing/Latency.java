package dev.mortise.lock.tck.testing;

import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** The delay of a test store that has no proxy to delay its responses. */
public final class Latency {
    private Latency() {}

    /**
     * Waits for the whole delay, unless the thread is interrupted. {@code parkNanos} can return at once, and rule 3.3 would
     * then blame the backend.
     */
    public static void inject(Duration delay) {
        try {
            TimeUnit.NANOSECONDS.sleep(delay.toNanos());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
