package dev.mortise.lock.internal;

/** A moving average of the time that recent requests took. Thread-safe: a race between writers only loses a sample. */
public final class ResponseTime {
    private volatile long average;

    public ResponseTime() {}

    public void add(long nanos) {
        long before = average;
        average = before + (nanos - before) / 4;
    }

    /** Zero before the first sample. */
    public long nanos() {
        return average;
    }

    /**
     * The nanoseconds that an acquire must have left to be sent. One that times out after it was sent still costs the
     * store its work, and then a release. The limit of half the call timeout always lets a new call through.
     */
    public long reserve(long callTimeoutNanos) {
        return Math.min(average + average / 2, callTimeoutNanos / 2);
    }
}
