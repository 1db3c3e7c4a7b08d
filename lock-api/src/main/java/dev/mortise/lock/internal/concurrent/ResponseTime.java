package dev.mortise.lock.internal.concurrent;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import dev.mortise.lock.internal.Nanos;

/** A moving average of the time that recent requests took. Thread-safe: a race between writers only loses a sample. */
public final class ResponseTime {
    private volatile long average;

    @GuardedBy("this")
    private long roundEnd;

    @GuardedBy("this")
    private long slowest;

    public ResponseTime() {}

    /**
     * Takes one sample of the requests that were in flight together, so that one pause does not look like a slow store. The
     * sample is their slowest. The first response is usually the quickest, and would leave too small a reserve.
     */
    public synchronized void addRound(long sent, long ended) {
        long took = ended - sent;
        if (average == 0 || Nanos.reached(sent, roundEnd)) {
            add(took);
        } else if (took > slowest) {
            average = average + (took - slowest) / 4;
        } else {
            return;
        }
        slowest = took;
        roundEnd = ended;
    }

    public void reset() {
        average = 0;
    }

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
