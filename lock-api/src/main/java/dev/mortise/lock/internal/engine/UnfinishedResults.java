package dev.mortise.lock.internal.engine;

import dev.mortise.lock.spi.Claim;
import java.lang.System.Logger.Level;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/** Warns once of a body that returns a future whose work outlasts the lock. Thread-safe. */
final class UnfinishedResults {
    private final AtomicBoolean warned = new AtomicBoolean();

    void check(String name, @Nullable Object result) {
        if (!warned.get() && isUnfinished(result) && !warned.getAndSet(true)) {
            System.getLogger("dev.mortise.lock")
                    .log(
                            Level.WARNING,
                            "a body of the lock '" + Claim.printable(name) + "' returned an unfinished future, whose"
                                    + " work continues without the lock; wait for the future in the body, or use callAsync",
                            new Throwable("the body was called here"));
        }
    }

    private static boolean isUnfinished(@Nullable Object result) {
        try {
            return result instanceof CompletionStage<?> stage
                    ? !stage.toCompletableFuture().isDone()
                    : result instanceof Future<?> future && !future.isDone();
        } catch (RuntimeException e) {
            // A stage need not support the conversion, and the check must not fail the call.
            return false;
        }
    }
}
