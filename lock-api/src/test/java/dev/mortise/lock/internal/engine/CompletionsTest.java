package dev.mortise.lock.internal.engine;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class CompletionsTest {
    @Test
    void aBurstSharesAFewThreadsInOrderWithoutPassingOnAnInterrupt() {
        List<Runnable> threads = new ArrayList<>();
        List<Integer> ran = new ArrayList<>();
        Completions completions = new Completions(threads::add);
        IntStream.range(0, 10_000)
                .forEach(i -> completions.execute(() -> {
                    ran.add(Thread.currentThread().isInterrupted() ? -1 : i);
                    Thread.currentThread().interrupt();
                }));
        assertThat(threads).as("four workers and the watch").hasSize(5);
        threads.get(0).run();
        assertThat(ran).isEqualTo(IntStream.range(0, 10_000).boxed().toList());
    }

    @Test
    void stagesThatBlockDoNotStallTheOthersEvenAfterClose() throws InterruptedException {
        CountDownLatch entered = new CountDownLatch(100);
        CompletableFuture<Void> unblocked = new CompletableFuture<>();
        Workers workers = Workers.threads();
        try {
            for (int i = 0; i < 100; i++) {
                workers.completions().execute(() -> {
                    entered.countDown();
                    unblocked.join();
                });
            }
            workers.close();
            assertThat(entered.await(30, TimeUnit.SECONDS)).isTrue();
        } finally {
            unblocked.complete(null);
        }
    }
}
