package dev.mortise.lock.internal.concurrent;

/** Retry delays that double up to a limit, in nanoseconds. The caller adds any jitter and waits. Not thread-safe. */
public final class Backoff {
    private final long first;
    private final long longest;
    private long delay;

    public Backoff(long first, long longest) {
        this.first = Math.min(first, longest);
        this.longest = longest;
        delay = this.first;
    }

    /** Returns the delay before the next retry, and doubles the following one. */
    public long next() {
        long current = delay;
        delay = Math.min(2 * delay, longest);
        return current;
    }

    /** Starts again from the first delay, after a success. */
    public void reset() {
        delay = first;
    }
}
