package dev.mortise.lock.zookeeper;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.zookeeper.internal.connection.Connector;
import dev.mortise.lock.zookeeper.internal.connection.CuratorSettings;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import org.apache.curator.framework.AuthInfo;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.imps.CuratorFrameworkState;

/**
 * Creates lock backends from the settings of the application's own Curator client.
 *
 * <pre>{@code
 * LockClient locks = LockClient.builder(ZooKeeperLocks.over(curator)).build();
 * }</pre>
 *
 * <p>Locks use the client's servers, chroot, namespace, logins, ACL provider, and TLS and SASL settings. They have
 * sessions of their own, because the session timeout must match the lease, and Curator silently replaces an expired
 * session. A changed server list applies from the next reconnection.
 *
 * <p>Closing the backend does not close the client.
 */
public final class ZooKeeperLocks {
    /** The largest call timeout that a {@code LockClient} chooses by default. */
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(3);

    private ZooKeeperLocks() {}

    /**
     * Returns a backend with the client's own logins and a call timeout of three seconds, which suits the default lease
     * of 30 seconds and longer ones.
     *
     * @see #over(CuratorFramework, List, BackendContext)
     */
    public static LockBackend over(CuratorFramework client) {
        return over(client, List.of(), BackendContext.of(System::nanoTime, CALL_TIMEOUT));
    }

    /**
     * Returns a backend that uses the client's servers. Connects immediately.
     *
     * @param client a started client; the locks are stored below its namespace
     * @param logins the logins to use, or an empty list for the client's own. If logins are given, only they have
     *     access to new nodes, unless the client's ACL provider sets other permissions
     * @param context the lock client's ticker and call timeout; the timeout should be at most a quarter of the shortest
     *     lease
     * @throws IllegalArgumentException if the client is not started, is closed, or has a {@code dns-srv://} connect
     *     string
     * @throws LockStoreException if the store is not usable; the message suggests a remedy
     */
    public static LockBackend over(CuratorFramework client, List<AuthInfo> logins, BackendContext context) {
        Objects.requireNonNull(client, "client");
        Objects.requireNonNull(context, "context");
        List<Connector.Login> all = logins.stream()
                .map(login -> new Connector.Login(login.getScheme(), login.getAuth()))
                .toList();
        if (client.getState() != CuratorFrameworkState.STARTED) {
            throw new IllegalArgumentException("client must be started, but is " + client.getState());
        }
        CuratorSettings curator;
        try {
            curator = new CuratorSettings(client);
        } catch (Exception e) {
            throw new LockStoreException(
                    "ZooKeeper by the application's Curator client",
                    "open: the client has no connection: " + e.getMessage(),
                    "check that the servers run and can be reached",
                    /* mayHaveTakenEffect= */ false,
                    e);
        }
        if (curator.usesSrvRecord()) {
            throw new IllegalArgumentException("client has a connect string with dns-srv://, which locks do not"
                    + " support; list the servers in it, or connect with a zookeeper:// URI");
        }
        return ZooKeeperBackend.open(
                "ZooKeeper by the application's Curator client",
                curator.connector(all),
                curator.path(),
                ZooKeeperBackend.SHORTEST_LEASE,
                context);
    }
}
