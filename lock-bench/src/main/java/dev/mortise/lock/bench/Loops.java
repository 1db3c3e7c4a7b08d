package dev.mortise.lock.bench;

import com.sun.management.OperatingSystemMXBean;
import dev.mortise.lock.bench.Session.LockHandle;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.HdrHistogram.Histogram;
import org.jspecify.annotations.Nullable;

/**
 * Runs threads that acquire and release in a loop for a given time, from a common start on the machine's monotonic
 * clock.
 */
final class Loops {
    static final OperatingSystemMXBean SYSTEM = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);

    private static final long HOLD_NANOS = TimeUnit.MILLISECONDS.toNanos(2);

    private Loops() {}

    /** One thread's measurements. */
    private static final class ThreadResult {
        final Histogram pairs = new Histogram(TimeUnit.MINUTES.toNanos(10), 3);
        final Histogram acquires = new Histogram(TimeUnit.MINUTES.toNanos(10), 3);
        long inTime;
        long overlaps;
    }

    /**
     * Runs one thread per lock handle. {@code exclusive} says that all handles are for one name, so overlaps are
     * counted.
     */
    static void play(List<LockHandle> handles, boolean exclusive, long nanos, long start, Map<Measure, Double> results)
            throws Exception {
        long end = start + nanos;
        AtomicInteger holders = new AtomicInteger();
        List<ThreadResult> all = new ArrayList<>();
        ExecutorService threads = Executors.newFixedThreadPool(handles.size());
        // Reads the CPU time before the threads start, because on a busy machine they could finish before this thread
        // runs again.
        long cpu = SYSTEM.getProcessCpuTime();
        try {
            List<Future<ThreadResult>> futures = new ArrayList<>();
            for (LockHandle handle : handles) {
                futures.add(threads.submit(loop(handle, start, end, exclusive ? holders : null)));
            }
            for (Future<ThreadResult> future : futures) {
                all.add(future.get());
            }
            cpu = SYSTEM.getProcessCpuTime() - cpu;
            ThreadResult sum = new ThreadResult();
            for (ThreadResult each : all) {
                sum.pairs.add(each.pairs);
                sum.acquires.add(each.acquires);
                sum.inTime += each.inTime;
                sum.overlaps += each.overlaps;
            }
            results.put(Measure.P50, micros(sum.pairs, 50));
            results.put(Measure.P90, micros(sum.pairs, 90));
            results.put(Measure.P99, micros(sum.pairs, 99));
            results.put(Measure.ACQUIRE_P50, micros(sum.acquires, 50));
            results.put(Measure.ACQUIRE_P99, micros(sum.acquires, 99));
            results.put(Measure.RATE, sum.inTime / (nanos / 1e9));
            results.put(Measure.CPU, cpu / 1e3 / sum.pairs.getTotalCount());
            results.put(Measure.COUNT, (double) sum.pairs.getTotalCount());
            results.put(Measure.OVERLAPS, (double) sum.overlaps);
            Shares.of(all.stream().mapToLong(each -> each.inTime).toArray()).into(results);
        } finally {
            threads.shutdownNow();
            threads.awaitTermination(10, TimeUnit.SECONDS);
        }
    }

    private static Callable<ThreadResult> loop(
            LockHandle handle, long start, long end, @Nullable AtomicInteger holders) {
        return () -> {
            ThreadResult seen = new ThreadResult();
            waitUntil(start);
            long begin = System.nanoTime();
            // Runs at least once, because on a busy machine the round can be over before this thread starts.
            do {
                handle.acquire();
                long got = System.nanoTime();
                if (holders != null && holders.incrementAndGet() != 1) {
                    seen.overlaps++;
                }
                if (holders != null) {
                    holders.decrementAndGet();
                }
                handle.release();
                long done = System.nanoTime();
                seen.acquires.recordValue(got - begin);
                seen.pairs.recordValue(done - begin);
                if (got < end) {
                    seen.inTime++;
                }
                begin = done;
            } while (begin < end);
            return seen;
        };
    }

    /** Returns the times at which each hold began (after the acquire) and ended (before the release). */
    static List<long[]> handOff(LockHandle handle, long nanos, long start) throws Exception {
        List<long[]> holds = new ArrayList<>();
        waitUntil(start);
        do {
            handle.acquire();
            long got = System.nanoTime();
            TimeUnit.NANOSECONDS.sleep(HOLD_NANOS);
            holds.add(new long[] {got, System.nanoTime()});
            handle.release();
        } while (System.nanoTime() < start + nanos);
        return holds;
    }

    private static void waitUntil(long start) throws InterruptedException {
        TimeUnit.NANOSECONDS.sleep(start - System.nanoTime());
    }

    private static double micros(Histogram histogram, double percentile) {
        return histogram.getValueAtPercentile(percentile) / 1e3;
    }
}
