package dev.mortise.lock.internal.call;

import dev.mortise.lock.internal.concurrent.Deadline;
import java.time.Duration;

/** Runs steps under {@link Deadline#uninterruptible}, whose waits declare an {@link InterruptedException} but throw none. */
public final class UninterruptibleCalls {
    public interface Steps<T, E extends Exception> {
        T run(Deadline deadline) throws E, InterruptedException;
    }

    private UninterruptibleCalls() {}

    public static <T, E extends Exception> T call(Duration limit, Steps<T, E> steps) throws E {
        try (Deadline deadline = Deadline.uninterruptible(limit)) {
            return steps.run(deadline);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Also turns a failure into the caller's exception. */
    public static <T> T call(String store, String operation, Duration limit, Steps<T, StoreFailure> steps) {
        try {
            return call(limit, steps);
        } catch (StoreFailure e) {
            throw e.toException(store, operation);
        }
    }
}
