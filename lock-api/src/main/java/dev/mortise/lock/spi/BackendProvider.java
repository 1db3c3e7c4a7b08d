package dev.mortise.lock.spi;

import java.util.List;
import java.util.Map;

/**
 * Opens backends by the scheme of a URI. {@link java.util.ServiceLoader} finds it, so a module names its provider in
 * {@code META-INF/services/dev.mortise.lock.spi.BackendProvider} or in its {@code module-info}.
 *
 * <p>A provider has a public constructor without parameters, is stateless and is thread-safe.
 */
public interface BackendProvider {

    /**
     * Returns the supported schemes, each with the guarantees of a backend that has the default options. The scheme of
     * a JDBC URL includes its database, as in {@code jdbc:sqlite}.
     */
    Map<String, Guarantees> schemes();

    /** Returns the supported options. The client rejects any other option before it calls {@link #open}. */
    List<Option<?>> options();

    /**
     * Connects to the store and checks it, so that a server that is down, too old or misconfigured fails here and not
     * at the first acquire.
     *
     * @throws IllegalArgumentException if the URI or an option is invalid; the message names it, and never shows a
     *     secret
     * @throws dev.mortise.lock.LockStoreException if the store cannot be used
     */
    LockBackend open(StoreUri uri, BackendContext context);
}
