package dev.mortise.lock.zookeeper.internal.connection;

import dev.mortise.lock.internal.concurrent.ResponseTime;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;

/**
 * Decides from a session's responses when to leave its server. Times are readings of the client's ticker. Thread-safe: a
 * race only moves a drop.
 */
final class Silence {
    /** The minimum wait for a response before reconnecting, because a reconnection takes up to a second. */
    private static final long MIN_RESPONSE_WAIT_NANOS = TimeUnit.MILLISECONDS.toNanos(750);

    private final long made;
    private final long callTimeout;
    private final ResponseTime recent = new ResponseTime();
    private volatile long lastResponse;
    private volatile long lastDrop;

    /** Whether a request was sent since the last one ended, and when the wait for it began. */
    private volatile boolean waiting;

    private volatile long waitingSince;

    Silence(long made, long callTimeout) {
        this.made = made;
        this.callTimeout = callTimeout;
        lastResponse = made;
        lastDrop = made;
    }

    void connected(long now) {
        waitingSince = now;
    }

    void sending(long now) {
        if (!waiting) {
            waitingSince = now;
            waiting = true;
        }
    }

    /** Records the end of a request, with or without a response. */
    void completed() {
        waiting = false;
    }

    void responded(long sent, long now) {
        lastResponse = now;
        recent.add(now - sent);
    }

    long lastResponse() {
        return lastResponse;
    }

    /**
     * If a request has waited too long, returns a time since which the server has been silent. The limit leaves the call
     * time to finish over the next connection. After a recent drop, the servers may merely be slow, so they get the whole
     * call timeout.
     */
    OptionalLong overdueSince(long now) {
        boolean lately = lastDrop != made && now - lastDrop < 10 * callTimeout;
        long maxWait = Math.max(MIN_RESPONSE_WAIT_NANOS, lately ? callTimeout : callTimeout / 4);
        return waiting && now - waitingSince > maxWait && now - lastResponse > maxWait
                ? OptionalLong.of(now - maxWait)
                : OptionalLong.empty();
    }

    /**
     * Records a drop, unless there was a response or another drop after {@code since}. A slow server responds in bursts,
     * so it may be silent for three times its recent response time, up to the call timeout.
     *
     * @return whether the caller must drop the connection
     */
    boolean beginDrop(long since, long now) {
        if (lastResponse - since > 0
                || lastDrop - since > 0
                || now - lastResponse < Math.min(3 * recent.nanos(), callTimeout)) {
            return false;
        }
        lastDrop = now;
        return true;
    }
}
