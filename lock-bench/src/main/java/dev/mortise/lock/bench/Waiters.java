package dev.mortise.lock.bench;

import dev.mortise.lock.bench.Session.LockHandle;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.HdrHistogram.Histogram;
import org.jspecify.annotations.Nullable;

/**
 * Clients that take turns on one lock, each on its own thread. A client competes again only after another has acquired
 * the lock. Otherwise a library that polls would mostly keep the lock, and only its luckiest hand-offs would be timed.
 * Failures are counted, and the client continues. Thread-safe.
 */
final class Waiters {
    private static final long HOLD_MILLIS = 2;
    private static final long PAUSE_AFTER_FAILURE_MILLIS = 100;

    private final List<Thread> threads = new ArrayList<>();

    // Guarded by this.
    private final Histogram handOffs = new Histogram(TimeUnit.MINUTES.toNanos(10), 3);
    private long since = System.nanoTime();
    private long acquisitions;
    private long overlaps;
    private long failedWaits;
    private long failedReleases;
    private int holders;
    private @Nullable Long released;
    private boolean stopped;

    /** Adds a client. Call from one thread. */
    void add(LockHandle handle) {
        Thread thread = new Thread(() -> run(handle), "waiter");
        thread.setDaemon(true);
        threads.add(thread);
        thread.start();
    }

    int size() {
        return threads.size();
    }

    /** Forgets what was counted so far. */
    synchronized void reset() {
        handOffs.reset();
        since = System.nanoTime();
        overlaps = 0;
        failedWaits = 0;
        failedReleases = 0;
    }

    /** Lets each client finish its turn. A client that is still waiting after the limit counts as a failed wait. */
    void stop(Duration limit) throws InterruptedException {
        synchronized (this) {
            stopped = true;
            notifyAll();
        }
        long end = System.nanoTime() + limit.toNanos();
        for (Thread thread : threads) {
            TimeUnit.NANOSECONDS.timedJoin(thread, end - System.nanoTime());
            synchronized (this) {
                failedWaits += thread.isAlive() ? 1 : 0;
            }
        }
    }

    synchronized void into(Map<Measure, Double> results) {
        long now = System.nanoTime();
        double count = (double) handOffs.getTotalCount();
        long openGap = holders == 0 && released != null ? now - released : 0;
        results.put(Measure.P50, count == 0 ? Double.NaN : handOffs.getValueAtPercentile(50) / 1e3);
        results.put(Measure.P99, count == 0 ? Double.NaN : handOffs.getValueAtPercentile(99) / 1e3);
        results.put(Measure.LONGEST_GAP, Math.max(openGap, handOffs.getMaxValue()) / 1e6);
        results.put(Measure.COUNT, count);
        results.put(Measure.RATE, count / ((now - since) / 1e9));
        results.put(Measure.OVERLAPS, (double) overlaps);
        results.put(Measure.FAILED_WAITS, (double) failedWaits);
        results.put(Measure.FAILED_RELEASES, (double) failedReleases);
    }

    private void run(LockHandle handle) {
        try {
            long turn = -1;
            while (awaitTurnAfter(turn)) {
                if (acquire(handle)) {
                    turn = enter();
                    TimeUnit.MILLISECONDS.sleep(HOLD_MILLIS);
                    leave();
                    release(handle);
                } else {
                    TimeUnit.MILLISECONDS.sleep(PAUSE_AFTER_FAILURE_MILLIS);
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private boolean acquire(LockHandle handle) throws InterruptedException {
        try {
            handle.acquire();
            return true;
        } catch (InterruptedException e) {
            throw e;
        } catch (Exception e) {
            synchronized (this) {
                report(failedWaits++, e);
            }
            return false;
        }
    }

    private void release(LockHandle handle) throws InterruptedException {
        try {
            handle.release();
        } catch (InterruptedException e) {
            throw e;
        } catch (Exception e) {
            synchronized (this) {
                report(failedReleases++, e);
            }
        }
    }

    private static void report(long earlierFailures, Exception failure) {
        if (earlierFailures == 0) {
            System.err.println("bench: first failure of its kind: " + failure);
        }
    }

    private synchronized boolean awaitTurnAfter(long turn) throws InterruptedException {
        while (!stopped && acquisitions == turn) {
            wait();
        }
        return !stopped;
    }

    private synchronized long enter() {
        if (holders++ > 0) {
            overlaps++;
        } else if (released != null) {
            handOffs.recordValue(System.nanoTime() - released);
        }
        notifyAll();
        return ++acquisitions;
    }

    private synchronized void leave() {
        holders--;
        released = System.nanoTime();
    }
}
