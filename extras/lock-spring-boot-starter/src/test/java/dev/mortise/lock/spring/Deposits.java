package dev.mortise.lock.spring;

import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/** Runs a request on several threads at once. */
final class Deposits {
    static final int COUNT = 30;

    private Deposits() {}

    /** Fails if a request does. */
    static void concurrently(Runnable request) {
        ExecutorService threads = Executors.newFixedThreadPool(COUNT);
        CyclicBarrier start = new CyclicBarrier(COUNT);
        Callable<Boolean> task = () -> {
            start.await();
            request.run();
            return true;
        };
        try {
            List<Future<Boolean>> all = threads.invokeAll(Collections.nCopies(COUNT, task), 2, TimeUnit.MINUTES);
            for (Future<Boolean> each : all) {
                each.get();
            }
        } catch (InterruptedException | ExecutionException e) {
            throw new AssertionError(e);
        } finally {
            threads.shutdownNow();
        }
    }
}
