package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.internal.transport.JetcdTransport;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import io.etcd.jetcd.Client;
import java.time.Duration;
import java.util.Objects;

/**
 * Locks over the application's own jetcd client.
 *
 * <pre>{@code
 * LockClient locks = LockClient.builder(EtcdLocks.over(client)).build();
 * }</pre>
 *
 * <p>Requests go through the client, with its endpoints, credentials, TLS settings and interceptors. A call ends within
 * the call timeout whatever the client's own timeouts are. When a request gets no response, the client is made to open
 * new connections; its calls in progress continue.
 *
 * <p>The client stays the caller's, and is not closed. Its keys and their format are those of {@code etcd://}: users of both
 * exclude each other, unless the client has a namespace, which then stands before the prefix.
 */
public final class EtcdLocks {
    /** The longest that a client gives a call by itself. */
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(3);

    private EtcdLocks() {}

    /**
     * Locks with the prefix {@code mortise}, for the default lease of 30 seconds or longer ones.
     *
     * @see #over(Client, String, BackendContext)
     */
    public static LockBackend over(Client client) {
        return over(client, StoredLayout.PREFIX, BackendContext.of(System::nanoTime, CALL_TIMEOUT));
    }

    /**
     * Locks over this client. Asks the store at once whether it can be used; the servers' versions are not looked at.
     *
     * @param prefix what all keys begin with, the same for all who shall exclude each other: 1 to 64 letters, digits and
     *     {@code . _ : / -}, without two slashes together or one at the end
     * @param context the ticker of the client, and its call timeout: best at most a quarter of its shortest lease
     * @throws dev.mortise.lock.LockStoreException if the store cannot be used; says what to do
     */
    public static LockBackend over(Client client, String prefix, BackendContext context) {
        Objects.requireNonNull(client, "client");
        String checked = StoredLayout.requirePrefix(Objects.requireNonNull(prefix, "prefix"));
        Settings settings = new Settings(checked, context);
        return new EtcdBackend(new JetcdTransport(client, checked, settings.resendAfter()), settings).opened();
    }
}
