package dev.mortise.lock.redlock;

import dev.mortise.lock.internal.concurrent.ResponseTime;

/** Tells a slow server from a dead one, by its recent responses. Times are from {@link System#nanoTime}. Thread-safe. */
final class Responses {
    /** For how many node timeouts a server that has been slow may be silent. */
    private static final int SLOW_TIMEOUTS = 4;

    private final long timeoutNanos;
    private final ResponseTime recent = new ResponseTime();
    private volatile long lastAt = System.nanoTime();

    Responses(long timeoutNanos) {
        this.timeoutNanos = timeoutNanos;
    }

    void received(long sentAt) {
        lastAt = System.nanoTime();
        recent.add(lastAt - sentAt);
    }

    long lastAt() {
        return lastAt;
    }

    boolean isSlow() {
        return recent.nanos() > timeoutNanos / 2 && System.nanoTime() - lastAt < SLOW_TIMEOUTS * timeoutNanos;
    }

    long longestSilenceNanos() {
        return isSlow() ? SLOW_TIMEOUTS * timeoutNanos : timeoutNanos;
    }
}
