package dev.mortise.lock.internal.engine;

import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * Completes the user's futures on a few threads, even if thousands end at once. Their stages may block, so the number
 * of threads doubles while the queue moves slowly. Thread-safe.
 */
final class Completions implements Executor {
    private static final int SPARE_THREADS = 4;
    private static final long TICK_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

    /** A queue that moves by fewer tasks in a tick is slow. */
    private static final int TASKS_PER_TICK = 100;

    private final Executor pool;
    private final Queue<Runnable> tasks = new ArrayDeque<>();
    private int threads;
    private int limit = SPARE_THREADS;
    private int takenInTick;
    private boolean watched;

    /** The pool must start every task at once, on another thread. */
    Completions(Executor pool) {
        this.pool = pool;
    }

    @Override
    public synchronized void execute(Runnable task) {
        tasks.add(task);
        if (threads < limit) {
            addThread();
        } else if (!watched) {
            // The client's timer is not used, because it stops when the client closes.
            pool.execute(this::watch);
            watched = true;
            takenInTick = 0;
        }
    }

    private void addThread() {
        pool.execute(this::drain);
        threads++;
    }

    private void drain() {
        try {
            for (Runnable task = take(); task != null; task = take()) {
                task.run();
                // One stage's interrupt must not reach the next.
                Thread.interrupted();
            }
        } catch (RuntimeException | Error e) {
            pool.execute(this::drain);
            throw e;
        }
    }

    private synchronized @Nullable Runnable take() {
        Runnable task = tasks.poll();
        if (task == null) {
            threads--;
            limit = Math.min(limit, threads + SPARE_THREADS);
        } else {
            takenInTick++;
        }
        return task;
    }

    private void watch() {
        do {
            LockSupport.parkNanos(TICK_NANOS);
        } while (growIfSlow());
    }

    /** Returns whether tasks still wait. */
    private synchronized boolean growIfSlow() {
        // If no thread can be started, the next task starts another watch.
        watched = false;
        if (!tasks.isEmpty() && takenInTick < TASKS_PER_TICK) {
            for (int i = Math.min(threads, tasks.size()); i > 0; i--) {
                addThread();
            }
            limit = threads + SPARE_THREADS;
        }
        takenInTick = 0;
        watched = !tasks.isEmpty();
        return watched;
    }
}
