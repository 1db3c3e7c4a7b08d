package dev.mortise.lock.internal.call;

import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import java.util.Optional;

/** Calls {@link LockBackend#holder}, which a backend need not implement. */
public final class HolderReads {
    private HolderReads() {}

    /** An empty result does not show that the lock is free, so it must not reach a user. */
    public static Optional<Holder> emptyIfUnsupported(LockBackend backend, String name) {
        try {
            return backend.holder(name);
        } catch (UnsupportedOperationException e) {
            return Optional.empty();
        }
    }
}
