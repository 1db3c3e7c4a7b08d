package dev.mortise.lock.internal.concurrent;

import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongSupplier;

/**
 * Resets what has adapted to a slow store, once no call has been in progress for two call timeouts. A shorter gap also
 * occurs during an overload, when all calls fail together. Thread-safe.
 */
public final class IdleReset {
    private final AtomicInteger inProgress = new AtomicInteger();
    private final long callTimeoutNanos;
    private final LongSupplier ticker;
    private final Runnable reset;
    private volatile long lastEnd;

    public IdleReset(long callTimeoutNanos, LongSupplier ticker, Runnable reset) {
        this.callTimeoutNanos = callTimeoutNanos;
        this.ticker = ticker;
        this.reset = reset;
        lastEnd = ticker.getAsLong();
    }

    /** Runs the reset if it is due, and returns whether no other call is in progress. {@link #endCall} must follow. */
    public boolean beginCall() {
        boolean first = inProgress.getAndIncrement() == 0;
        if (first && (ticker.getAsLong() - lastEnd) / 2 >= callTimeoutNanos) {
            reset.run();
        }
        return first;
    }

    public void endCall() {
        lastEnd = ticker.getAsLong();
        inProgress.decrementAndGet();
    }
}
