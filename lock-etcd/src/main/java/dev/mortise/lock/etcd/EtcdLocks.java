package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.internal.transport.JetcdTransport;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import io.etcd.jetcd.Client;
import java.time.Duration;
import java.util.Objects;

/**
 * Creates lock backends that use the application's own jetcd client.
 *
 * <pre>{@code
 * LockClient locks = LockClient.builder(EtcdLocks.over(client)).build();
 * }</pre>
 *
 * <p>Requests go through the client, with its endpoints, credentials, TLS settings and interceptors. A call ends within
 * the call timeout whatever the client's own timeouts are. When a request gets no response, the client is made to open
 * new connections; its calls in progress continue.
 *
 * <p>Closing the backend does not close the client. The keys and their format are the same as with {@code etcd://}, so
 * both kinds of backend exclude each other. The exception is a client with a namespace, which precedes the prefix.
 */
public final class EtcdLocks {
    /** The largest call timeout that a {@code LockClient} chooses by default. */
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(3);

    private EtcdLocks() {}

    /**
     * Returns a backend with the prefix {@code mortise} and a call timeout of three seconds, which suits the default
     * lease of 30 seconds and longer ones.
     *
     * @see #over(Client, String, BackendContext)
     */
    public static LockBackend over(Client client) {
        return over(client, StoredLayout.PREFIX, BackendContext.of(System::nanoTime, CALL_TIMEOUT));
    }

    /**
     * Returns a backend that uses this client. Checks immediately that the store is usable, but does not check the
     * servers' versions.
     *
     * @param prefix the start of all keys, which must be the same for all clients that share locks: 1 to 64 letters,
     *     digits and {@code . _ : / -}, without a double or trailing slash
     * @param context the lock client's ticker and call timeout; the timeout should be at most a quarter of the shortest
     *     lease
     * @throws IllegalArgumentException if the prefix is invalid
     * @throws dev.mortise.lock.LockStoreException if the store is not usable; the message suggests a remedy
     */
    public static LockBackend over(Client client, String prefix, BackendContext context) {
        Objects.requireNonNull(client, "client");
        String checked = StoredLayout.requirePrefix(Objects.requireNonNull(prefix, "prefix"));
        Settings settings = new Settings(checked, context);
        return new EtcdBackend(new JetcdTransport(client, checked, settings.resendAfter()), settings).opened();
    }
}
