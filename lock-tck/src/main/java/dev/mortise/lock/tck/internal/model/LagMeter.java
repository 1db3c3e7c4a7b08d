package dev.mortise.lock.tck.internal.model;

import dev.mortise.lock.internal.concurrent.Threads;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.TimeUnit;

/**
 * Measures this machine's scheduling delay, by which a local store may end leases late. A background thread samples it
 * every 5 ms and keeps the last five minutes. Thread-safe.
 */
public final class LagMeter implements AutoCloseable {
    private static final long INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(5);
    private static final long RETENTION_NANOS = TimeUnit.MINUTES.toNanos(5);

    /** Four steps can each be delayed: detecting an expiry, storing it, sending the notification and receiving it. */
    private static final int DELAYED_STEPS = 4;

    private final Deque<Sample> all = new ArrayDeque<>();
    private final Thread thread = Threads.daemon("lock-tck-lag", this::measure);

    private record Sample(long when, long by) {}

    public LagMeter() {
        thread.start();
    }

    private void measure() {
        try {
            while (true) {
                long before = System.nanoTime();
                TimeUnit.NANOSECONDS.sleep(INTERVAL_NANOS);
                long now = System.nanoTime();
                add(new Sample(now, now - before - INTERVAL_NANOS));
            }
        } catch (InterruptedException e) {
            // The meter was closed.
        }
    }

    private synchronized void add(Sample late) {
        // An earlier, smaller sample can never be the maximum again.
        while (!all.isEmpty() && all.peekLast().by <= late.by) {
            all.removeLast();
        }
        all.addLast(late);
        while (late.when - all.element().when > RETENTION_NANOS) {
            all.remove();
        }
    }

    /** Returns the delay to allow for, in nanoseconds, based on the worst sample since the history began. */
    public long during(History history) {
        return since(history.events().stream().mapToLong(Event::invoked).min().orElse(Long.MAX_VALUE));
    }

    /** As {@link #during}, from this {@link System#nanoTime}. */
    public synchronized long since(long begun) {
        return DELAYED_STEPS
                * all.stream()
                        .filter(late -> late.when - begun >= 0)
                        .mapToLong(Sample::by)
                        .max()
                        .orElse(0);
    }

    @Override
    public void close() {
        thread.interrupt();
    }
}
