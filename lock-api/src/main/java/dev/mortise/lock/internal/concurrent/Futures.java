package dev.mortise.lock.internal.concurrent;

import dev.mortise.lock.internal.Nanos;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinWorkerThread;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Waits for futures on the application's threads. On a thread of a {@link ForkJoinPool}, the waits of {@link
 * CompletableFuture} run the pool's queued tasks. Such a task could wait for the lock that the thread is acquiring, or
 * re-enter one that it holds.
 */
public final class Futures {
    private Futures() {}

    /** As {@link Future#get(long, TimeUnit)}. */
    public static <T> T get(Future<T> future, long nanos)
            throws InterruptedException, ExecutionException, TimeoutException {
        if (nanos > 0 && future instanceof CompletableFuture<T> stage && wouldRunTasks(stage)) {
            block(stage, nanos);
            return future.get(0, TimeUnit.NANOSECONDS);
        }
        return future.get(nanos, TimeUnit.NANOSECONDS);
    }

    /** As {@link CompletableFuture#join}. */
    public static <T> T join(CompletableFuture<T> future) {
        boolean interrupted = false;
        while (wouldRunTasks(future)) {
            try {
                block(future, Nanos.FOREVER);
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
        return future.join();
    }

    private static boolean wouldRunTasks(CompletableFuture<?> future) {
        return Thread.currentThread() instanceof ForkJoinWorkerThread && !future.isDone();
    }

    private static void block(CompletableFuture<?> future, long nanos) throws InterruptedException {
        CountDownLatch done = new CountDownLatch(1);
        CompletableFuture<Void> returned = new CompletableFuture<>();
        // Unlike a direct dependent, this one is removed from a future that outlives the wait.
        var _ = CompletableFuture.anyOf(future, returned).whenComplete((value, failure) -> done.countDown());
        try {
            SpareThreads.await(done::await, nanos);
        } finally {
            returned.complete(null);
        }
    }
}
