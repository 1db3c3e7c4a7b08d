package dev.mortise.lock.bench;

import dev.mortise.lock.bench.Session.LockHandle;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.LongAdder;
import org.HdrHistogram.AtomicHistogram;
import org.HdrHistogram.Histogram;
import org.jspecify.annotations.Nullable;

/** One round of threads that acquire and release one name without a pause. */
final class Loops {
    private final Histogram pairs = new AtomicHistogram(TimeUnit.MINUTES.toNanos(10), 3);
    private final AtomicInteger holders = new AtomicInteger();
    private final LongAdder inTime = new LongAdder();
    private final LongAdder overlaps = new LongAdder();

    private Loops() {}

    /** Runs one thread per handle. A call that fails ends the round. */
    static void play(List<LockHandle> handles, long nanos, Map<Measure, Double> results) throws Exception {
        Loops round = new Loops();
        // Leaves time for all threads to start.
        long start = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(20);
        List<Callable<@Nullable Void>> loops = new ArrayList<>();
        for (LockHandle handle : handles) {
            loops.add(() -> {
                round.loop(handle, start, start + nanos);
                return null;
            });
        }
        ExecutorService threads = Executors.newFixedThreadPool(handles.size());
        try {
            for (Future<@Nullable Void> done : threads.invokeAll(loops)) {
                done.get();
            }
        } finally {
            threads.shutdownNow();
        }
        results.put(Measure.P50, round.pairs.getValueAtPercentile(50) / 1e6);
        results.put(Measure.RATE, round.inTime.sum() / (nanos / 1e9));
        results.put(Measure.COUNT, (double) round.pairs.getTotalCount());
        results.put(Measure.OVERLAPS, (double) round.overlaps.sum());
    }

    private void loop(LockHandle handle, long start, long end) throws Exception {
        TimeUnit.NANOSECONDS.sleep(start - System.nanoTime());
        long begin = System.nanoTime();
        // Runs at least once, because on a busy machine the round can be over before this thread starts.
        do {
            handle.acquire();
            if (holders.incrementAndGet() != 1) {
                overlaps.increment();
            }
            if (System.nanoTime() < end) {
                inTime.increment();
            }
            holders.decrementAndGet();
            handle.release();
            long done = System.nanoTime();
            pairs.recordValue(done - begin);
            begin = done;
        } while (begin < end);
    }
}
