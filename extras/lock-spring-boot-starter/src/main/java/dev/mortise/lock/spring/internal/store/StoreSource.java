package dev.mortise.lock.spring.internal.store;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Providers;
import java.util.Objects;
import java.util.function.Consumer;

/** Opens the backend of one configured store. */
interface StoreSource {
    /** The URI scheme whose declared guarantees apply until the store is connected. */
    String scheme();

    /** What the client assumes of a store that is not connected yet. It keeps that for its whole life. */
    default Guarantees declared() {
        return Objects.requireNonNull(Providers.find().of(scheme()).schemes().get(scheme()));
    }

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
