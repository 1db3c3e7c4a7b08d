package dev.mortise.lock.bench;

import dev.mortise.lock.bench.Session.LockHandle;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/** Holds many locks in one client, and measures their cost. Not thread-safe. */
final class HeldLocks {
    private static final int THREADS = 16;

    /** Only the last acquisitions are timed, because they would show a cost that grows with the locks held. */
    private static final int TIMED = 1_000;

    private final List<LockHandle> handles = new ArrayList<>();
    private final double microsPerLock;
    private final double bytesPerLock;

    HeldLocks(Session session, String name, int count) throws Exception {
        if (session instanceof Libraries.Renewable renewable) {
            renewable.renew();
        }
        long heap = liveHeap();
        for (int i = 0; i < count; i++) {
            handles.add(session.handle(name + "-" + i));
        }
        int untimed = Math.max(0, count - TIMED);
        forEach(handles.subList(0, untimed), LockHandle::acquire);
        long begin = System.nanoTime();
        forEach(handles.subList(untimed, count), LockHandle::acquire);
        microsPerLock = (System.nanoTime() - begin) / 1e3 / (count - untimed);
        bytesPerLock = (double) (liveHeap() - heap) / count;
    }

    /** Checks in the store that each lock is still held. The check may release the locks. */
    void finish(Map<Measure, Double> results) throws Exception {
        AtomicInteger lost = new AtomicInteger();
        forEach(handles, handle -> lost.addAndGet(handle.verify() ? 0 : 1));
        results.put(Measure.LOST, (double) lost.get());
        results.put(Measure.HEAP, bytesPerLock);
        results.put(Measure.ACQUIRE_TIME, microsPerLock);
    }

    private interface Action {
        void apply(LockHandle handle) throws Exception;
    }

    private static void forEach(List<LockHandle> handles, Action action)
            throws InterruptedException, ExecutionException {
        AtomicInteger next = new AtomicInteger();
        Callable<@Nullable Void> task = () -> {
            for (int i = next.getAndIncrement(); i < handles.size(); i = next.getAndIncrement()) {
                action.apply(handles.get(i));
            }
            return null;
        };
        ExecutorService threads = Executors.newFixedThreadPool(THREADS);
        try {
            for (Future<@Nullable Void> done : threads.invokeAll(Collections.nCopies(THREADS, task))) {
                done.get();
            }
        } finally {
            threads.shutdownNow();
            threads.awaitTermination(10, TimeUnit.SECONDS);
        }
    }

    /** Takes the smallest of several samples, because threads that are ending or working keep objects alive briefly. */
    private static long liveHeap() throws InterruptedException {
        long least = Long.MAX_VALUE;
        for (int i = 0; i < 3; i++) {
            TimeUnit.MILLISECONDS.sleep(50);
            System.gc();
            least = Math.min(
                    least,
                    ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed());
        }
        return least;
    }
}
