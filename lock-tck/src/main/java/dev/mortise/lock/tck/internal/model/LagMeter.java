package dev.mortise.lock.tck.internal.model;

import dev.mortise.lock.internal.Threads;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.TimeUnit;

/**
 * How late this machine is: a store on it ends leases by as much later than it would. For any thread; its own one looks every
 * few milliseconds, and remembers the last minutes.
 */
public final class LagMeter implements AutoCloseable {
    private static final long STEP = TimeUnit.MILLISECONDS.toNanos(5);
    private static final long REMEMBERED = TimeUnit.MINUTES.toNanos(5);

    /** Who ends a lease, who writes it down, who tells of it and who hears it are late one after the other. */
    private static final int HANDS = 4;

    private final Deque<Late> all = new ArrayDeque<>();
    private final Thread thread = Threads.daemon("lock-tck-lag", this::measure);

    private record Late(long when, long by) {}

    public LagMeter() {
        thread.start();
    }

    private void measure() {
        try {
            while (true) {
                long before = System.nanoTime();
                TimeUnit.NANOSECONDS.sleep(STEP);
                long now = System.nanoTime();
                add(new Late(now, now - before - STEP));
            }
        } catch (InterruptedException e) {
            // Closed.
        }
    }

    private synchronized void add(Late late) {
        // Of those that came before, the smaller ones will never be the largest.
        while (!all.isEmpty() && all.peekLast().by <= late.by) {
            all.removeLast();
        }
        all.addLast(late);
        while (late.when - all.element().when > REMEMBERED) {
            all.remove();
        }
    }

    /** In nanoseconds, at the worst moment of what happened there. */
    public synchronized long during(History history) {
        long begun = history.events().stream().mapToLong(Event::invoked).min().orElse(Long.MAX_VALUE);
        return HANDS
                * all.stream()
                        .filter(late -> late.when - begun >= 0)
                        .mapToLong(Late::by)
                        .max()
                        .orElse(0);
    }

    @Override
    public void close() {
        thread.interrupt();
    }
}
