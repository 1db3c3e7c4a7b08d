package dev.mortise.lock.etcd;

import dev.mortise.lock.internal.Deadline;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;

/** A watch for deleted keys. Thread-safe. */
final class KeyWatch implements AutoCloseable {

    /** Receives deletions in order, on the network thread. Must not block. */
    interface Departures {

        /** Every deletion after this revision will be reported. */
        void begun(long revision);

        void gone(String key, long revision);

        void over();
    }

    private final CompletableFuture<Boolean> begun = new CompletableFuture<>();
    private final CompletableFuture<Boolean> fired = new CompletableFuture<>();
    private volatile boolean broken;
    private final Consumer<KeyWatch> onClose;

    KeyWatch(Consumer<KeyWatch> onClose) {
        this.onClose = onClose;
    }

    void begin() {
        begun.complete(true);
    }

    void fire() {
        fired.complete(true);
    }

    void end() {
        broken = true;
        begun.complete(false);
        fired.complete(true);
    }

    /** Waits until the server has created the watch. Returns false if it has not. */
    boolean begun(Deadline limit) throws InterruptedException {
        return get(begun, limit);
    }

    /** Waits for a deletion or the end of the watch. Returns false at the deadline. */
    boolean await(Deadline limit) throws InterruptedException {
        return get(fired, limit);
    }

    boolean isBroken() {
        return broken;
    }

    private static boolean get(Future<Boolean> future, Deadline limit) throws InterruptedException {
        try {
            return limit.get(future);
        } catch (TimeoutException e) {
            return false;
        }
    }

    @Override
    public void close() {
        onClose.accept(this);
    }
}
