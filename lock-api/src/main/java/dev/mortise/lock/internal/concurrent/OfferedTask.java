package dev.mortise.lock.internal.concurrent;

import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Lets a caller send several blocking requests together, without depending on other threads. It offers each task to a
 * helper, and itself runs those that no helper has begun.
 */
public final class OfferedTask {
    private OfferedTask() {}

    /**
     * Returns what the caller must run before it waits for the task's result. The task runs once.
     *
     * @param helpers may run the task late or never
     */
    public static Runnable offer(Executor helpers, Runnable task) {
        AtomicBoolean begun = new AtomicBoolean();
        Runnable once = () -> {
            if (begun.compareAndSet(false, true)) {
                task.run();
            }
        };
        try {
            helpers.execute(once);
        } catch (OutOfMemoryError noThread) {
            // A user or a container can be limited to fewer threads than there are tasks.
        }
        return once;
    }
}
