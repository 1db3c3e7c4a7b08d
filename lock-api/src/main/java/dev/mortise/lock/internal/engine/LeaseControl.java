package dev.mortise.lock.internal.engine;

import dev.mortise.lock.Lease;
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

    void onLoss(Lease lease, Consumer<? super Loss> callback);

    default void unsubscribe(Consumer<? super Loss> callback) {}

    CompletableFuture<Loss> lost(Lease lease);

    boolean release();

    Ticket detach();
}
