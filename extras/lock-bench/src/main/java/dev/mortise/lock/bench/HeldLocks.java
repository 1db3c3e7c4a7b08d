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
    private static final int WARM_UP = 500;

    private final List<LockHandle> handles = new ArrayList<>();
    private final double bytesPerLock;

    HeldLocks(Session session, String name, int count) throws Exception {
        // Loads the library's classes and fills its pools, which are no cost of a held lock.
        forEach(Collections.nCopies(WARM_UP, name), prefix -> {
            try (LockHandle handle =
                    session.handle(prefix + "-" + Thread.currentThread().getName())) {
                handle.acquire();
                handle.release();
            }
        });
        if (session instanceof Libraries.Renewable renewable) {
            renewable.renew();
        }
        long heap = liveHeap();
        for (int i = 0; i < count; i++) {
            handles.add(session.handle(name + "-" + i));
        }
        forEach(handles, LockHandle::acquire);
        bytesPerLock = (double) (liveHeap() - heap) / count;
    }

    /** Checks in the store that each lock is still held. The check may release the locks. */
    void finish(Map<Measure, Double> results) throws Exception {
        AtomicInteger lost = new AtomicInteger();
        forEach(handles, handle -> lost.addAndGet(handle.verify() ? 0 : 1));
        results.put(Measure.LOST, (double) lost.get());
        results.put(Measure.HEAP, bytesPerLock);
    }

    private interface Action<T> {
        void apply(T item) throws Exception;
    }

    private static <T> void forEach(List<T> items, Action<T> action) throws InterruptedException, ExecutionException {
        AtomicInteger next = new AtomicInteger();
        Callable<@Nullable Void> task = () -> {
            for (int i = next.getAndIncrement(); i < items.size(); i = next.getAndIncrement()) {
                action.apply(items.get(i));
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
