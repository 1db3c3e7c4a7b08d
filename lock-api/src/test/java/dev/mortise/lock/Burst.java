package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.internal.concurrent.Threads;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;

/** Simultaneous tries of new names, each on its own thread. */
public final class Burst {
    private final List<FutureTask<Boolean>> calls = new ArrayList<>();

    /** Starts the calls. */
    public Burst(LockClient client, int size) {
        CountDownLatch start = new CountDownLatch(1);
        for (int i = 0; i < size; i++) {
            DistributedLock lock = client.lock(UUID.randomUUID().toString());
            FutureTask<Boolean> call = new FutureTask<>(() -> {
                start.await();
                return lock.tryRun(lease -> {});
            });
            calls.add(call);
            Threads.start("test-burst", call);
        }
        start.countDown();
    }

    /** Waits for all calls, and returns how many threw. */
    public int failures() throws InterruptedException {
        int failures = 0;
        for (FutureTask<Boolean> call : calls) {
            try {
                assertThat(call.get()).as("a free lock was granted").isTrue();
            } catch (ExecutionException e) {
                assertThat(e).hasCauseInstanceOf(LockStoreException.class);
                failures++;
            }
        }
        return failures;
    }
}
