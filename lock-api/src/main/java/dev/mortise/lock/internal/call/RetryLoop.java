package dev.mortise.lock.internal.call;

import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** Repeats a call at start-up, when a cold JVM or a busy machine can miss a timeout. Throws the last failure. */
public final class RetryLoop {
    /** Decides after each failure whether another attempt follows. */
    public interface Policy<F> {
        boolean retries(F failure, int attempts);
    }

    public interface Call<T, E extends Exception> {
        T get() throws E;
    }

    public interface InterruptibleCall<T, E extends Exception> {
        T get() throws E, InterruptedException;
    }

    private final Policy<Exception> policy;

    private RetryLoop(Policy<Exception> policy) {
        this.policy = policy;
    }

    /** Failures of any other type are thrown at once. */
    public static <F extends Exception> RetryLoop on(Class<F> type, Policy<F> policy) {
        return new RetryLoop(
                (failure, attempts) -> type.isInstance(failure) && policy.retries(type.cast(failure), attempts));
    }

    public <T, E extends Exception> T call(Call<T, E> call) throws E {
        for (int attempts = 1; ; attempts++) {
            try {
                return call.get();
            } catch (Exception e) {
                if (!policy.retries(e, attempts)) {
                    throw e;
                }
            }
        }
    }

    /** As {@link #call}, with a pause before each retry. */
    public <T, E extends Exception> T callInterruptibly(Duration pause, InterruptibleCall<T, E> call)
            throws E, InterruptedException {
        for (int attempts = 1; ; attempts++) {
            try {
                return call.get();
            } catch (Exception e) {
                if (!policy.retries(e, attempts)) {
                    throw e;
                }
            }
            TimeUnit.NANOSECONDS.sleep(pause.toNanos());
        }
    }
}
