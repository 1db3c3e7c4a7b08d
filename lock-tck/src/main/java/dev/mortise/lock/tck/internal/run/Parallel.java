package dev.mortise.lock.tck.internal.run;

import dev.mortise.lock.internal.concurrent.Threads;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/** Runs tasks concurrently, each on its own thread. */
public final class Parallel {
    private Parallel() {}

    public interface Task {
        void run() throws Exception;
    }

    /** Waits for all tasks, then throws the first failure, if any. */
    public static void run(List<Task> all) throws Exception {
        run(all, () -> {});
    }

    /** As {@link #run(List)}, and calls {@code meanwhile} on this thread a few times per second. */
    static void run(List<Task> all, Runnable meanwhile) throws Exception {
        List<FutureTask<Void>> tasks = new ArrayList<>();
        for (Task each : all) {
            FutureTask<Void> task = new FutureTask<>(() -> {
                each.run();
                return null;
            });
            Threads.start("lock-tck-" + tasks.size(), task);
            tasks.add(task);
        }
        @Nullable Exception thrown = null;
        for (FutureTask<Void> task : tasks) {
            try {
                while (!endsSoon(task)) {
                    meanwhile.run();
                }
                result(task);
            } catch (InterruptedException e) {
                throw e;
            } catch (Exception e) {
                thrown = thrown == null ? e : thrown;
            }
        }
        if (thrown != null) {
            throw thrown;
        }
    }

    private static boolean endsSoon(FutureTask<Void> task) throws InterruptedException {
        try {
            task.get(200, TimeUnit.MILLISECONDS);
        } catch (ExecutionException | TimeoutException e) {
            // The caller reads the result.
        }
        return task.isDone();
    }

    public static <T extends @Nullable Object> T result(FutureTask<T> task) throws Exception {
        try {
            return task.get();
        } catch (ExecutionException e) {
            if (e.getCause() instanceof Exception thrown) {
                throw thrown;
            }
            throw e;
        }
    }
}
