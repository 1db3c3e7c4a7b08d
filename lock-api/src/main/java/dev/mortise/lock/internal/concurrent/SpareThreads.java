package dev.mortise.lock.internal.concurrent;

import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinTask;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;

/**
 * Waits during which the thread's {@link ForkJoinPool} may add a spare thread, because the lock's holder may need one to
 * release it. A thread outside such a pool just waits.
 */
public final class SpareThreads {
    private SpareThreads() {}

    /** Waits once, for at most {@code nanos}. The caller checks what the wait has brought. */
    static void await(Deadline.TimedWait wait, long nanos) throws InterruptedException {
        Blocker blocker = new Blocker(wait, nanos);
        if (nanos <= 0 || !isInRunningPool()) {
            blocker.block();
            return;
        }
        try {
            ForkJoinPool.managedBlock(blocker);
        } catch (RejectedExecutionException e) {
            blocker.block(); // The pool is at its limit of threads.
        }
    }

    public static void sleep(long nanos) throws InterruptedException {
        await(
                (timeout, unit) -> {
                    unit.sleep(timeout);
                    return true;
                },
                nanos);
    }

    /** After {@code shutdownNow}, {@code managedBlock} can throw at once each time, so an uninterruptible wait would spin. */
    private static boolean isInRunningPool() {
        ForkJoinPool pool = ForkJoinTask.getPool();
        return pool != null && !pool.isTerminating();
    }

    private record Blocker(Deadline.TimedWait timedWait, long nanos) implements ForkJoinPool.ManagedBlocker {
        @Override
        public boolean block() throws InterruptedException {
            timedWait.await(nanos, TimeUnit.NANOSECONDS);
            return true;
        }

        @Override
        public boolean isReleasable() {
            return false;
        }
    }
}
