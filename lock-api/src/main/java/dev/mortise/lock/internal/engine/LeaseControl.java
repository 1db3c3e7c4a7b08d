package dev.mortise.lock.internal.engine;

import dev.mortise.lock.Loss;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/** The engine's side of a lease. */
public interface LeaseControl {
    String store();

    String name();

    long token();

    Duration remaining();

    boolean isHeld();

    void requireHeld();

    Optional<Loss> loss();

    /** Keeps {@code handle} reachable while the callback waits, so that the lease does not count as leaked. */
    void onLoss(Object handle, Consumer<? super Loss> callback);

    default void unsubscribe(Consumer<? super Loss> callback) {}

    /** Keeps {@code handle} reachable, as {@link #onLoss} does. */
    CompletableFuture<Loss> lost(Object handle);

    boolean release();

    /** Logs that a release was not acknowledged, within the client's limit for such messages. */
    void warnUnreleased(String message, Throwable failure);

    Ticket detach();
}
