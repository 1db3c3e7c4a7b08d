package dev.mortise.lock.internal.recipe;

import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** A leader's work during one term. Simulations script it; {@link TermThread} runs a user's body. */
public interface Term {
    /** Asks the work to stop, and does not wait for it. */
    void interrupt();

    /** Completes normally when the work has stopped and its lease is released. */
    CompletableFuture<Void> ended();

    /** Whether the work runs on the calling thread, which therefore cannot wait for it. */
    boolean isCaller();

    /** Shows where the user's code is running. Null once it has returned, although the release may still be in progress. */
    default @Nullable Throwable stackTrace() {
        return null;
    }
}
