package dev.mortise.lock.internal.concurrent;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.internal.Nanos;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinTask;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.Test;

/** Waits on the only thread of a pool. */
class FuturesTest {
    static <T> T inPool(int mostThreads, Callable<T> work) throws Exception {
        ForkJoinPool pool = new ForkJoinPool(
                1,
                ForkJoinPool.defaultForkJoinWorkerThreadFactory,
                null,
                false,
                0,
                mostThreads,
                1,
                null,
                1,
                TimeUnit.MINUTES);
        try {
            FutureTask<T> task = new FutureTask<>(work);
            pool.execute(task);
            return task.get(1, TimeUnit.MINUTES);
        } finally {
            pool.shutdownNow();
        }
    }

    /** A future whose waits would run the pool's tasks. */
    private static CompletableFuture<Thread> completedByQueuedTask() {
        return CompletableFuture.supplyAsync(Thread::currentThread, ForkJoinTask.getPool());
    }

    @Test
    void aQueuedTaskRunsOnAnotherThreadDuringGet() throws Exception {
        inPool(
                2,
                () -> assertThat(Futures.get(completedByQueuedTask(), Nanos.FOREVER))
                        .isNotSameAs(Thread.currentThread()));
    }

    @Test
    void joinKeepsAnInterruptAndRunsNoTask() throws Exception {
        inPool(8, () -> {
            Thread.currentThread().interrupt();
            assertThat(Futures.join(completedByQueuedTask())).isNotSameAs(Thread.currentThread());
            return assertThat(Thread.interrupted()).isTrue();
        });
    }

    @Test
    void anInterruptEndsGet() throws Exception {
        inPool(2, () -> {
            Thread.currentThread().interrupt();
            return assertThatThrownBy(() -> Futures.get(new CompletableFuture<Void>(), Nanos.FOREVER))
                    .isInstanceOf(InterruptedException.class);
        });
    }

    @Test
    void aWaitInAStoppedPoolIsNotInterruptedAgain() throws Exception {
        inPool(2, () -> {
            ForkJoinTask.getPool().shutdownNow();
            Thread.interrupted();
            return assertThatThrownBy(() -> Futures.get(new CompletableFuture<Void>(), 1_000_000))
                    .isInstanceOf(TimeoutException.class);
        });
    }

    @Test
    void aWaitInAFullPoolGetsItsResult() throws Exception {
        CompletableFuture<String> later = new CompletableFuture<>();
        String result = inPool(1, () -> Futures.join(later.completeOnTimeout("done", 100, TimeUnit.MILLISECONDS)));
        assertThat(result).isEqualTo("done");
    }

    @Test
    void aWaitInAFullPoolTimesOutAndLeavesNoDependent() throws Exception {
        CompletableFuture<Void> never = new CompletableFuture<>();
        inPool(1, () -> assertThatThrownBy(() -> Futures.get(never, 1_000_000)).isInstanceOf(TimeoutException.class));
        assertThat(never.getNumberOfDependents()).isZero();
    }
}
