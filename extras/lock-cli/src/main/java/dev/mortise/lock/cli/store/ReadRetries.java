package dev.mortise.lock.cli.store;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.call.RetryLoop;
import dev.mortise.lock.internal.config.ClientOptions;
import java.time.Duration;
import java.util.function.Supplier;

/**
 * Gives a read the whole default call timeout. A short lease shortens that timeout, and a JVM that is still loading the
 * driver can miss it.
 */
public final class ReadRetries {
    private static final long PAUSE_MILLIS = 100;

    private final Duration window;

    public ReadRetries(Store store) {
        window = store.setsCallTimeout()
                ? Duration.ZERO
                : ClientOptions.CALL_TIMEOUT.parse(ClientOptions.CALL_TIMEOUT.fallback());
    }

    public <T> T read(Supplier<T> attempt) {
        long end = System.nanoTime() + window.toNanos();
        return RetryLoop.on(LockStoreException.class, (e, attempts) -> e.isTransient() && pauseBefore(end))
                .call(attempt::get);
    }

    /** Returns whether another attempt may start. */
    private static boolean pauseBefore(long end) {
        try {
            Thread.sleep(PAUSE_MILLIS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
        return end - System.nanoTime() > 0;
    }
}
