package dev.mortise.lock.internal.engine;

import dev.mortise.lock.Loss;
import dev.mortise.lock.spi.Claim;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** The loss of one lease, and the callbacks and the future that wait for it. Guarded by the engine's mutex. */
final class LossSignal {
    private static final Logger LOG = System.getLogger("dev.mortise.lock");

    private final List<Consumer<? super Loss>> callbacks = new ArrayList<>(0);
    private @Nullable CompletableFuture<Loss> future;
    private @Nullable Loss loss;
    private CompletableFuture<Void> delivered = CompletableFuture.completedFuture(null);

    /** A lease with a subscriber is in use, and must not be collected and reported as leaked. */
    @SuppressWarnings("UnusedVariable") // Only the reference matters.
    private @Nullable Object retained;

    Optional<Loss> loss() {
        return Optional.ofNullable(loss);
    }

    void subscribe(Object handle, Consumer<? super Loss> callback, Executor executor) {
        if (loss != null) {
            deliver(callback, loss, executor);
        } else {
            callbacks.add(callback);
            retained = handle;
        }
    }

    void unsubscribe(Consumer<? super Loss> callback) {
        callbacks.remove(callback);
        if (callbacks.isEmpty() && future == null) {
            retained = null;
        }
    }

    CompletableFuture<Loss> future(Object handle) {
        if (loss != null) {
            return CompletableFuture.completedFuture(loss);
        }
        retained = handle;
        if (future == null) {
            future = new CompletableFuture<>();
        }
        return future;
    }

    /** Records the loss, and notifies each subscriber in a task of its own. */
    void fire(Loss loss, Executor executor) {
        this.loss = loss;
        CompletableFuture<Loss> waiting = future;
        if (waiting != null) {
            deliver(waiting::complete, loss, executor);
        }
        callbacks.forEach(callback -> deliver(callback, loss, executor));
        dropSubscribers();
    }

    /** Completes when all subscribers notified so far have returned. */
    CompletableFuture<Void> delivered() {
        return delivered;
    }

    void dropSubscribers() {
        callbacks.clear();
        future = null;
        retained = null;
    }

    private void deliver(Consumer<? super Loss> callback, Loss loss, Executor executor) {
        CompletableFuture<Void> task = CompletableFuture.runAsync(
                () -> {
                    try {
                        callback.accept(loss);
                    } catch (Throwable e) {
                        LOG.log(
                                Level.WARNING,
                                "a callback for the loss of '" + Claim.printable(loss.name()) + "' threw",
                                e);
                    }
                },
                executor);
        delivered = CompletableFuture.allOf(delivered, task);
    }
}
