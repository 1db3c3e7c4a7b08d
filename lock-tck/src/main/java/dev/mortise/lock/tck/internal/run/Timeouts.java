package dev.mortise.lock.tck.internal.run;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.call.RetryLoop;
import dev.mortise.lock.spi.LockBackend;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** The retries of single calls. On a busy machine, any call to a healthy store may time out. */
public final class Timeouts {
    private static final RetryLoop.Policy<Throwable> POLICY = (thrown, attempts) ->
            isTransient(thrown) && attempts < 3 && !Thread.currentThread().isInterrupted();

    public static final RetryLoop RETRIES = RetryLoop.on(LockStoreException.class, POLICY::retries);

    private Timeouts() {}

    public static boolean isTransient(@Nullable Throwable thrown) {
        return thrown instanceof LockStoreException known && known.isTransient();
    }

    /** Returns a backend that reports each transient failure, and repeats the call if that is safe. */
    static LockBackend retrying(LockBackend backend, Runnable onTimeout) {
        InvocationHandler calls = (proxy, method, arguments) -> {
            boolean repeatable = switch (method.getName()) {
                // A repeated wait would hide a lost wake-up.
                case "acquire" -> arguments[1].equals(Duration.ZERO);
                case "release" -> arguments.length == 1;
                case "detached" -> false;
                default -> true;
            };
            for (int attempts = 1; ; attempts++) {
                try {
                    return method.invoke(backend, arguments);
                } catch (InvocationTargetException e) {
                    Throwable thrown = Objects.requireNonNull(e.getCause());
                    if (isTransient(thrown)) {
                        onTimeout.run();
                    }
                    if (!repeatable || !POLICY.retries(thrown, attempts)) {
                        throw thrown;
                    }
                }
            }
        };
        return (LockBackend)
                Proxy.newProxyInstance(LockBackend.class.getClassLoader(), new Class<?>[] {LockBackend.class}, calls);
    }
}
