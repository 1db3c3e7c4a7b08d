package dev.mortise.lock.internal;

import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.function.BooleanSupplier;

/**
 * Limits the acquires that one client has in flight. Further acquires wait here,
 * in order. At the servers they would delay every response, until requests time out and their retries add to the load.
 * Thread-safe.
 */
public final class AcquireLimit {
    public static final int AT_ONCE = 128;

    private final Turnstile turnstile = new Turnstile(new Semaphore(AT_ONCE));
    private final long reserve;
    private final BooleanSupplier closed;

    public AcquireLimit(Duration callTimeout, BooleanSupplier closed) {
        reserve = Nanos.of(callTimeout) / 4;
        this.closed = closed;
    }

    /** Fails while a quarter of the call timeout is left for the request. After success, call {@link #leave}. */
    public void enter(Deadline call) throws StoreFailure, InterruptedException {
        if (!turnstile.enter(call.plus(-reserve), closed)) {
            throw closed.getAsBoolean()
                    ? StoreFailure.closed()
                    : StoreFailure.unavailable(
                            "timed out behind this client's other acquires", "look for slow servers", Effect.NONE);
        }
    }

    public void leave() {
        turnstile.leave();
    }
}
