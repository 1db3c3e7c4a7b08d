package dev.mortise.lock.spi;

import dev.mortise.lock.internal.Nanos;
import java.time.Duration;
import java.util.Objects;
import java.util.function.LongSupplier;

/** What a backend gets from its client: the ticker and the timeouts. Immutable; for any thread. */
public final class BackendContext {
    private final LongSupplier ticker;
    private final Duration callTimeout;
    private final Duration outageTolerance;

    private BackendContext(LongSupplier ticker, Duration callTimeout, Duration outageTolerance) {
        this.outageTolerance = Objects.requireNonNull(outageTolerance, "outageTolerance");
        this.ticker = Objects.requireNonNull(ticker, "ticker");
        this.callTimeout = Objects.requireNonNull(callTimeout, "callTimeout");
        if (callTimeout.isZero() || callTimeout.isNegative()) {
            throw new IllegalArgumentException("callTimeout must be positive: " + callTimeout);
        }
    }

    /** For clients, and for tests of backends. */
    public static BackendContext of(LongSupplier ticker, Duration callTimeout) {
        return new BackendContext(ticker, callTimeout, Duration.ofNanos(Nanos.FOREVER));
    }

    /**
     * The monotonic ticker, in nanoseconds from an arbitrary point, as {@link System#nanoTime()}. The only clock that
     * {@link Grant#since()} may come from.
     */
    public long nanoTime() {
        return ticker.getAsLong();
    }

    /** The longest that a call may take, beyond the patience of an acquire. Positive. */
    public Duration callTimeout() {
        return callTimeout;
    }

    /**
     * How long a waiting acquire may keep its queue position through an outage before it must throw, so that the
     * client can apply its outage limit. Practically unlimited by default.
     */
    public Duration outageTolerance() {
        return outageTolerance;
    }

    /** A copy with this {@link #outageTolerance()}. */
    public BackendContext withOutageTolerance(Duration tolerance) {
        return new BackendContext(ticker, callTimeout, tolerance);
    }
}
