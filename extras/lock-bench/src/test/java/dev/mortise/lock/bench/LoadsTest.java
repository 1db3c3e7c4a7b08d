package dev.mortise.lock.bench;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.bench.Session.LockHandle;
import java.io.IOException;
import java.time.Duration;
import java.util.Collections;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.ReentrantLock;
import org.junit.jupiter.api.Test;

/** The benchmark must notice a lock that fails, or its zeros mean nothing. */
final class LoadsTest {
    private static class Unlocked implements LockHandle {
        @Override
        public void acquire() throws Exception {}

        @Override
        public void release() throws Exception {}
    }

    private static Map<Measure, Double> counts(Waiters waiters) {
        Map<Measure, Double> results = new EnumMap<>(Measure.class);
        waiters.into(results);
        return results;
    }

    private static Map<Measure, Double> runUntil(Measure measure, int clients, LockHandle handle)
            throws InterruptedException {
        Waiters waiters = new Waiters();
        Collections.nCopies(clients, handle).forEach(waiters::add);
        await().atMost(Duration.ofSeconds(30)).until(() -> counts(waiters).get(measure) >= 5);
        waiters.stop(Duration.ofSeconds(30));
        return counts(waiters);
    }

    @Test
    void lostLocksAreCounted() throws Exception {
        Session session = name -> new Unlocked() {
            @Override
            public boolean verify() {
                return !name.endsWith("7");
            }
        };
        Map<Measure, Double> results = new EnumMap<>(Measure.class);
        new HeldLocks(session, "name", 2000).finish(results);
        assertThat(results).containsEntry(Measure.LOST, 200.0);
    }

    @Test
    void aBusyServiceUsesEachNameOnceAndCountsFailedCalls() throws InterruptedException {
        List<String> names = new CopyOnWriteArrayList<>();
        Session session = name -> new Unlocked() {
            @Override
            public void release() throws IOException {
                names.add(name);
                if (name.hashCode() % 2 == 0) {
                    throw new IOException("expected by the test");
                }
            }
        };
        Map<Measure, Double> results = new EnumMap<>(Measure.class);

        new BusyService(session, "name").play(20, Duration.ofMillis(50).toNanos(), results);

        long failed = names.stream().filter(name -> name.hashCode() % 2 == 0).count();
        assertThat(failed).isPositive();
        assertThat(names).doesNotHaveDuplicates();
        assertThat(results).containsEntry(Measure.FAILED_CALLS, (double) failed).containsEntry(Measure.COUNT, (double)
                (names.size() - failed));
    }

    @Test
    void overlapsAreCounted() throws InterruptedException {
        assertThat(runUntil(Measure.OVERLAPS, 4, new Unlocked())).containsEntry(Measure.FAILED_CALLS, 0.0);
    }

    @Test
    void failedWaitsAreCountedAndRetried() throws InterruptedException {
        LockHandle failing = new Unlocked() {
            @Override
            public void acquire() throws IOException {
                throw new IOException("expected by the test");
            }
        };
        assertThat(runUntil(Measure.FAILED_CALLS, 1, failing)).containsEntry(Measure.COUNT, 0.0);
    }

    @Test
    void aWaitThatNeverEndsIsAFailure() throws InterruptedException {
        Semaphore never = new Semaphore(0);
        Waiters waiters = new Waiters();
        waiters.add(new Unlocked() {
            @Override
            public void acquire() throws InterruptedException {
                never.acquire();
            }
        });
        await().until(never::hasQueuedThreads);
        waiters.stop(Duration.ofMillis(1));
        assertThat(counts(waiters)).containsEntry(Measure.FAILED_CALLS, 1.0);
        never.release();
    }

    @Test
    void anUnfairLockStillChangesHands() throws InterruptedException {
        ReentrantLock lock = new ReentrantLock();
        List<Thread> holders = new CopyOnWriteArrayList<>();
        LockHandle handle = new Libraries.JavaLockHandle(lock) {
            @Override
            public void release() {
                holders.add(Thread.currentThread());
                super.release();
            }
        };
        assertThat(runUntil(Measure.COUNT, 2, handle)).containsEntry(Measure.OVERLAPS, 0.0);
        for (int i = 1; i < holders.size(); i++) {
            assertThat(holders.get(i)).isNotSameAs(holders.get(i - 1));
        }
    }
}
