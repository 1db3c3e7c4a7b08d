package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.claim;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;

/** Helpers for calls that another transaction blocks. */
final class BlockedCalls {
    private BlockedCalls() {}

    /** Asserts that the call fails within the limit and reports that it had no effect. Returns the failure. */
    static LockStoreException assertTimesOut(Duration limit, Callable<?> call) {
        Stopwatch watch = Stopwatch.start();
        LockStoreException failure = assertThrows(LockStoreException.class, call::call);
        watch.assertWithin(limit);
        assertThat(failure.mayHaveTakenEffect())
                .as("may have taken effect: %s", failure)
                .isFalse();
        return failure;
    }

    /** Starts a thread that acquires with unlimited patience. {@code end} receives its exception, or null. */
    static Thread acquireOnThread(LockBackend client, Claim claim, CompletableFuture<Throwable> end) {
        Thread thread = new Thread(() -> {
            try {
                client.acquire(claim, Duration.ofDays(1000));
                end.complete(null);
            } catch (Throwable e) {
                end.complete(e);
            }
        });
        thread.start();
        return thread;
    }
}
