package dev.mortise.lock.internal.engine;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Loss;
import dev.mortise.lock.spi.Claim;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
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

    /** Runs this lease's release, and logs its failure instead of throwing it. */
    default void close(BooleanSupplier release) {
        try {
            var _ = release.getAsBoolean();
        } catch (LockStoreException e) {
            warnUnreleased(
                    "the release of '" + Claim.printable(name()) + "' with token " + token()
                            + " was not acknowledged and is retried in the background",
                    e);
        }
    }

    /** Closes leases of the same kind and client as this one, from the last to the first. */
    default void closeAll(List<Lease> leases) {
        leases.reversed().forEach(Lease::close);
    }

    /** Logs that a release was not acknowledged, within the client's limit for such messages. */
    void warnUnreleased(String message, Throwable failure);

    Ticket detach();
}
