package dev.mortise.lock.internal.concurrent;

import static dev.mortise.lock.internal.concurrent.FuturesTest.inPool;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.internal.Nanos;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ForkJoinTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Waits on the only thread of a pool. A pool with at most one thread can add none. */
class SpareThreadsTest {
    private static final long SHORT_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

    @Test
    void aQueuedTaskRunsDuringASleep() throws Exception {
        inPool(2, () -> {
            CountDownLatch ran = new CountDownLatch(1);
            ForkJoinTask.getPool().execute(ran::countDown);
            while (ran.getCount() > 0) {
                SpareThreads.sleep(SHORT_NANOS);
            }
            return assertThat(ForkJoinTask.getPool().getPoolSize()).isEqualTo(2);
        });
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2})
    void aSleepLastsItsTime(int mostThreads) throws Exception {
        inPool(mostThreads, () -> {
            long start = System.nanoTime();
            SpareThreads.sleep(SHORT_NANOS);
            return assertThat(System.nanoTime() - start).isGreaterThanOrEqualTo(SHORT_NANOS);
        });
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2})
    void anInterruptEndsASleep(int mostThreads) throws Exception {
        inPool(mostThreads, () -> {
            Thread.currentThread().interrupt();
            return assertThatThrownBy(() -> SpareThreads.sleep(Nanos.FOREVER)).isInstanceOf(InterruptedException.class);
        });
    }

    @Test
    void aWaitOfNoTimeAddsNoThread() throws Exception {
        inPool(2, () -> {
            SpareThreads.sleep(0);
            return assertThat(ForkJoinTask.getPool().getPoolSize()).isOne();
        });
    }

    @Test
    void repeatedWaitsReuseTheSpareThreads() throws Exception {
        inPool(1000, () -> {
            for (int i = 0; i < 500; i++) {
                SpareThreads.sleep(1_000_000);
            }
            return assertThat(ForkJoinTask.getPool().getPoolSize()).isLessThan(100);
        });
    }

    @Test
    void anUninterruptibleWaitDoesNotSpinInAStoppedPool() throws Exception {
        inPool(2, () -> {
            ForkJoinTask.getPool().shutdownNow();
            ReentrantLock mutex = new ReentrantLock();
            Condition never = mutex.newCondition();
            int waits = 0;
            mutex.lock();
            try (Deadline deadline = Deadline.uninterruptible(Duration.ofMillis(200))) {
                for (; !deadline.isOver(); waits++) {
                    deadline.awaitSignal(never, Nanos.FOREVER);
                }
            } finally {
                mutex.unlock();
            }
            return assertThat(waits).isLessThan(10);
        });
    }
}
