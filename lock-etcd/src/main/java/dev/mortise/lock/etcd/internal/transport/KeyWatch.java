package dev.mortise.lock.etcd.internal.transport;

import dev.mortise.lock.internal.concurrent.Deadline;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;

/** A watch for deleted keys. Thread-safe. */
public final class KeyWatch implements AutoCloseable {

    /** Receives deletions in order, on the network thread. Must not block. */
    public interface DeletionListener {

        /** Every deletion after this revision will be reported. */
        void begun(long revision);

        void deleted(String key, long revision);

        void ended();
    }

    private final CompletableFuture<Boolean> begun = new CompletableFuture<>();
    private final CompletableFuture<Boolean> fired = new CompletableFuture<>();
    private volatile boolean broken;
    private final Consumer<KeyWatch> onClose;

    public KeyWatch(Consumer<KeyWatch> onClose) {
        this.onClose = onClose;
    }

    public void begin() {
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
    public boolean begun(Deadline limit) throws InterruptedException {
        return get(begun, limit);
    }

    /** Waits for a deletion or the end of the watch. Returns false at the deadline. */
    public boolean await(Deadline limit) throws InterruptedException {
        return get(fired, limit);
    }

    public boolean isBroken() {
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
