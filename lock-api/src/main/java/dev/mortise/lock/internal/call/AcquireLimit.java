package dev.mortise.lock.internal.call;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.internal.concurrent.ResponseTime;
import dev.mortise.lock.internal.concurrent.Turnstile;
import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * Limits the acquires that one client has in flight. Further acquires wait here, in order. At the servers they would
 * delay every response, until requests time out and their retries add to the load. The limit falls by one after a slow
 * request, and rises after quick responses. Idle time does not restore it, because the next burst would overload the
 * same store again. Thread-safe.
 */
public final class AcquireLimit {
    /** The limit at first, and its maximum. */
    public static final int AT_ONCE = 128;

    /** The usual minimum of the limit. */
    public static final int LEAST = 16;

    private final Turnstile turnstile = new Turnstile(new Semaphore(AT_ONCE));
    private final ResponseTime responseTime = new ResponseTime();
    private final long callTimeoutNanos;
    private final long slowNanos;
    private final int least;
    private final BooleanSupplier closed;
    private final LongSupplier ticker;

    @GuardedBy("this")
    private int limit = AT_ONCE;

    @GuardedBy("this")
    private int nearlySlow;

    /** A request is slow beyond a third of the call timeout. */
    public AcquireLimit(Duration callTimeout, BooleanSupplier closed) {
        this(callTimeout, Nanos.of(callTimeout) / 3, LEAST, closed);
    }

    /** A request is slow beyond {@code slowNanos}, and quick below three quarters of that. */
    public AcquireLimit(Duration callTimeout, long slowNanos, int least, BooleanSupplier closed) {
        this(callTimeout, slowNanos, least, closed, System::nanoTime);
    }

    AcquireLimit(Duration callTimeout, long slowNanos, int least, BooleanSupplier closed, LongSupplier ticker) {
        callTimeoutNanos = Nanos.of(callTimeout);
        this.slowNanos = slowNanos;
        this.least = least;
        this.closed = closed;
        this.ticker = ticker;
    }

    /**
     * Fails unless a quarter of the call timeout is left for the request, or the {@linkplain ResponseTime#reserve
     * reserve} if that is more. After success, pass the result to {@link #leave}.
     */
    public long enter(Deadline call) throws StoreFailure, InterruptedException {
        if (turnstile.enter(call.plus(-callTimeoutNanos / 4), closed)) {
            if (call.left() >= responseTime.reserve(callTimeoutNanos)) {
                return ticker.getAsLong();
            }
            turnstile.leave();
        }
        throw closed.getAsBoolean()
                ? StoreFailure.closed()
                : StoreFailure.unavailable(
                        "timed out behind this client's other acquires", "look for slow servers", Effect.NONE);
    }

    /** Ends a request. A failure is no sign of spare capacity, however early it came. */
    public synchronized void leave(long entered, boolean answered) {
        long took = ticker.getAsLong() - entered;
        if (answered || took > responseTime.nanos()) {
            responseTime.addRound(entered, entered + took);
        }
        if (took > slowNanos && limit > least) {
            limit--;
            return;
        }
        if (answered && took < slowNanos / 4 * 3 && limit < AT_ONCE) {
            // One more for each response doubles the limit, and the next requests' time. Near the threshold that is too
            // much.
            if (took < slowNanos / 2 || ++nearlySlow % 4 == 0) {
                limit++;
                turnstile.leave();
            }
        }
        turnstile.leave();
    }
}
