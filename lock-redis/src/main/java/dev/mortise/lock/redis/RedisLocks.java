package dev.mortise.lock.redis;

import dev.mortise.lock.redis.internal.connection.ApplicationCluster;
import dev.mortise.lock.redis.internal.connection.ApplicationPool;
import dev.mortise.lock.redis.internal.connection.ClusterServers;
import dev.mortise.lock.redis.internal.connection.Connections;
import dev.mortise.lock.redis.internal.connection.JedisVersion;
import dev.mortise.lock.redis.internal.connection.Servers;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.Connection;
import redis.clients.jedis.ConnectionPool;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.providers.ClusterConnectionProvider;
import redis.clients.jedis.providers.ConnectionProvider;
import redis.clients.jedis.util.Pool;

/**
 * Locks over the application's own Jedis client, of version 6.0 to 8.
 *
 * <pre>{@code
 * LockClient locks = LockClient.builder(RedisLocks.over(jedis)).build();
 * }</pre>
 *
 * <p>Each call borrows a connection for one exchange and gives it back; nothing that Jedis itself would send again is sent
 * again. While somebody waits for a lock, one more connection is borrowed for the messages that tell of releases; neither
 * holding a lock nor a further waiter costs another. So let the pool be larger by some: work under a lock that waits for a
 * connection of the same pool cannot renew. A call ends within the call timeout whatever the client's own timeouts are. It
 * borrows on another thread, which costs some microseconds; {@code LockClient.connect("redis://...")} does not.
 *
 * <p>The client stays the caller's, and is not closed. Its keys and the format are those of {@code redis://}: users of
 * both exclude each other.
 */
public final class RedisLocks {
    /** The longest that a client gives a call by itself. */
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(3);

    private static final String STORE = "Redis by the application's Jedis client";

    private RedisLocks() {}

    /**
     * Locks with the prefix {@code mortise}, for the default lease of 30 seconds or longer ones.
     *
     * @see #over(UnifiedJedis, String, BackendContext)
     */
    public static LockBackend over(UnifiedJedis client) {
        return over(client, StoredLayout.PREFIX, BackendContext.of(System::nanoTime, CALL_TIMEOUT));
    }

    /**
     * Locks over one server or a Cluster. Connects at once.
     *
     * @param client a {@code RedisClient}, {@code JedisPooled}, {@code RedisClusterClient} or {@code JedisCluster}; other
     *     clients show nobody their connections: for these, pass their {@link ConnectionProvider}
     * @param prefix what all keys begin with, the same for all who shall exclude each other: 1 to 64 letters, digits and
     *     {@code . _ : / -}
     * @param context the ticker of the client, and its call timeout: best at most a quarter of its shortest lease
     * @throws dev.mortise.lock.LockStoreException if the store cannot be used; says what to do
     */
    public static LockBackend over(UnifiedJedis client, String prefix, BackendContext context) {
        Objects.requireNonNull(client, "client");
        check(prefix);
        Supplier<Pool<Connection>> pool = getter(client, "getPool");
        if (pool != null) {
            return open(new ApplicationPool(pool.get(), context.callTimeout()), prefix, context);
        }
        Supplier<Map<String, ConnectionPool>> pools = getter(client, "getClusterNodes");
        if (pools != null) {
            UnaryOperator<String> keyOf = name -> StoredLayout.of(prefix, name).fence();
            return open(new ApplicationCluster(client, pools, keyOf, context.callTimeout()), prefix, context);
        }
        throw new IllegalArgumentException("client is a " + client.getClass().getName()
                + ", which does not expose its connections: pass the ConnectionProvider that it was created with");
    }

    /**
     * The same for what such a client is made with: for Sentinel a {@code SentineledConnectionProvider}.
     *
     * @param connections stays the caller's, and is not closed
     * @see #over(UnifiedJedis, String, BackendContext)
     */
    public static LockBackend over(ConnectionProvider connections, String prefix, BackendContext context) {
        Objects.requireNonNull(connections, "connections");
        check(prefix);
        return open(
                connections instanceof ClusterConnectionProvider cluster
                        ? new ClusterServers(cluster)
                        : new ApplicationPool(connections),
                prefix,
                context);
    }

    private static void check(String prefix) {
        StoredLayout.requirePrefix(Objects.requireNonNull(prefix, "prefix"));
        JedisVersion.require(STORE);
    }

    private static LockBackend open(Servers servers, String prefix, BackendContext context) {
        Settings settings = new Settings(STORE, prefix, 0, servers.isCluster(), context);
        return new RedisBackend(settings, new Connections(servers, null, context.callTimeout()))
                .probed(new Probe(STORE, 0, servers.isCluster()));
    }

    /** Finds a public method by name: the client classes differ between Jedis versions, and their methods do not. */
    @SuppressWarnings("unchecked") // All Jedis clients declare these methods with the same type.
    private static <T> @Nullable Supplier<T> getter(UnifiedJedis client, String name) {
        Method method;
        try {
            method = client.getClass().getMethod(name);
        } catch (NoSuchMethodException e) {
            return null;
        }
        return () -> {
            try {
                return (T) method.invoke(client);
            } catch (ReflectiveOperationException e) {
                throw new IllegalArgumentException(
                        "client does not expose its connections: pass the ConnectionProvider that it was created with",
                        e);
            }
        };
    }
}
