package dev.mortise.lock.spring.internal.store;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import java.util.function.Consumer;

/** Opens the backend of one configured store. */
interface StoreSource {
    /** The URI scheme whose declared guarantees apply until the store is connected. */
    String scheme();

    /**
     * Connects. After a failure it may be called again.
     *
     * @param owned receives each resource that must be closed after the backend, or after a failure
     * @throws dev.mortise.lock.LockStoreException if the store cannot be used
     * @throws IllegalArgumentException if an option is invalid
     */
    LockBackend open(BackendContext context, Consumer<AutoCloseable> owned);

    /** Replaces advice that does not apply to this kind of configuration. */
    default LockStoreException explained(LockStoreException failure) {
        return failure;
    }
}
