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
 * Locks in the ZooKeeper of the application's own Curator client.
 *
 * <pre>{@code
 * LockClient locks = LockClient.builder(ZooKeeperLocks.over(curator)).build();
 * }</pre>
 *
 * <p>Locks use the client's servers, chroot, namespace, logins, ACL provider, and TLS and SASL settings. They have
 * sessions of their own, because the session timeout must match the lease, and Curator silently replaces an expired
 * session. A changed server list applies from the next reconnection.
 *
 * <p>The client stays the caller's, and is not closed.
 */
public final class ZooKeeperLocks {
    /** The longest that a client gives a call by itself. */
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(3);

    private ZooKeeperLocks() {}

    /**
     * Locks for the default lease of 30 seconds or longer ones.
     *
     * @see #over(CuratorFramework, List, BackendContext)
     */
    public static LockBackend over(CuratorFramework client) {
        return over(client, List.of(), BackendContext.of(System::nanoTime, CALL_TIMEOUT));
    }

    /**
     * Locks over the client's servers. Connects at once.
     *
     * @param client started; what it calls its namespace is the path below which the locks are
     * @param logins empty for the client's own. Otherwise nodes belong to these logins, unless the client has an ACL
     *     provider
     * @param context the ticker of the client, and its call timeout: best at most a quarter of its shortest lease
     * @throws IllegalArgumentException if the client was not started
     * @throws LockStoreException if the store cannot be used; says what to do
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
                    false,
                    e);
        }
        return ZooKeeperBackend.open(
                "ZooKeeper by the application's Curator client",
                curator.connector(all),
                curator.path(),
                ZooKeeperBackend.SHORTEST_LEASE,
                context);
    }
}
