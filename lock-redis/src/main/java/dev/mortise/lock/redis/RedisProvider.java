package dev.mortise.lock.redis;

import dev.mortise.lock.internal.config.TlsOptions;
import dev.mortise.lock.redis.internal.connection.ClientConfig;
import dev.mortise.lock.redis.internal.connection.Connections;
import dev.mortise.lock.redis.internal.connection.JedisVersion;
import dev.mortise.lock.redis.internal.connection.OwnCluster;
import dev.mortise.lock.redis.internal.connection.SentinelServers;
import dev.mortise.lock.redis.internal.connection.Servers;
import dev.mortise.lock.redis.internal.connection.SingleServer;
import dev.mortise.lock.redis.internal.connection.TlsSockets;
import dev.mortise.lock.redis.internal.connection.Waiters;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.StoreUri;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.HostAndPort;

/**
 * The provider for Redis URIs: {@code redis://host}, {@code rediss://host} for TLS,
 * {@code redis+sentinel://h1,h2,h3/master} and {@code redis+cluster://h1,h2,h3}. Mortise finds it by the URI's scheme,
 * so applications do not use this class directly.
 */
public final class RedisProvider implements BackendProvider {
    private static final String ONE = "redis";
    private static final String SECURE = "rediss";
    private static final String SENTINEL = "redis+sentinel";
    private static final String CLUSTER = "redis+cluster";

    private static final Option<String> PREFIX = Option.text(
            "prefix", StoredLayout.PREFIX, "Prefix of all keys; the same for all clients that share locks.");

    private static final Option<Integer> REPLICAS = Option.number(
            "replicas",
            0,
            0,
            100,
            "How many replicas must acknowledge a grant; more lowers the risk of losing a lock in a failover.");

    private static final Option<Boolean> TLS =
            Option.flag("tls", false, "Whether to use TLS with Sentinel and Cluster; rediss always does.");

    private static final Option<Integer> DATABASE = Option.number(
            "database", 0, 0, 1_000_000, "Database number with Sentinel; with redis:// use the URI path.");

    private static final Option<String> SENTINEL_USER =
            Option.text("sentinel-user", "", "User name for the sentinels, if they require one.");

    private static final Option<String> SENTINEL_PASSWORD =
            Option.secret("sentinel-password", "Password for the sentinels, if they require one.");

    private final Duration poll;

    /** Called by {@link java.util.ServiceLoader}. */
    public RedisProvider() {
        this(Waiters.POLL);
    }

    RedisProvider(Duration poll) {
        this.poll = poll;
    }

    @Override
    public Map<String, Guarantees> schemes() {
        return Map.of(
                ONE, RedisBackend.GUARANTEES,
                SECURE, RedisBackend.GUARANTEES,
                SENTINEL, RedisBackend.GUARANTEES,
                CLUSTER, RedisBackend.GUARANTEES);
    }

    @Override
    public List<Option<?>> options() {
        return List.of(
                PREFIX,
                REPLICAS,
                TLS,
                TlsOptions.TRUST,
                TlsOptions.IDENTITY,
                DATABASE,
                SENTINEL_USER,
                SENTINEL_PASSWORD);
    }

    @Override
    public LockBackend open(StoreUri uri, BackendContext context) {
        return connect(uri, context, null);
    }

    /**
     * As {@link #open(StoreUri, BackendContext)}, but always with TLS, and with a framework's keys and certificates in
     * place of the options {@code trust} and {@code identity}. The server's host name is always verified.
     *
     * @param restrictions the protocols and cipher suites to allow, where they are set
     */
    public LockBackend open(StoreUri uri, BackendContext context, SSLContext tls, SSLParameters restrictions) {
        return connect(uri, context, new TlsSockets(tls.getSocketFactory(), restrictions, false));
    }

    private LockBackend connect(StoreUri uri, BackendContext context, @Nullable TlsSockets given) {
        if (!schemes().containsKey(uri.scheme())) {
            throw new IllegalArgumentException("scheme " + uri.scheme()
                    + " is not supported; expected redis, rediss, redis+sentinel or redis+cluster");
        }
        JedisVersion.require(uri.toString());
        boolean sentinel = uri.scheme().equals(SENTINEL);
        boolean cluster = uri.scheme().equals(CLUSTER);
        requireAllUsed(uri);
        String prefix = StoredLayout.requirePrefix(uri.get(PREFIX));
        int replicas = uri.get(REPLICAS);
        List<HostAndPort> hosts = hosts(uri, sentinel ? 26379 : 6379, sentinel || cluster);
        boolean secure = uri.scheme().equals(SECURE) || uri.get(TLS);
        TlsOptions tls = TlsOptions.read(uri, secure, "rediss://, or tls=true");
        if (uri.user().isPresent() && uri.password().isEmpty()) {
            throw new IllegalArgumentException("user is given without a password");
        }
        TlsSockets sockets = given != null || tls == null ? given : new TlsSockets(tls);
        if (cluster && sockets != null) {
            sockets =
                    sockets.forCluster(hosts.stream().map(HostAndPort::getHost).toList());
        }
        Duration timeout = context.callTimeout();
        String host = hosts.get(0).getHost();
        ClientConfig config = new ClientConfig(
                uri.user().orElse(null),
                () -> uri.currentSecret("password"),
                database(uri, sentinel, cluster),
                sockets,
                timeout,
                host);
        Servers deployment;
        if (sentinel) {
            ClientConfig sentinelConfig = new ClientConfig(
                    emptyToNull(uri.get(SENTINEL_USER)),
                    () -> uri.currentSecret(SENTINEL_PASSWORD.name()).map(RedisProvider::emptyToNull),
                    0,
                    sockets,
                    timeout,
                    host);
            deployment = new SentinelServers(master(uri), hosts, config, sentinelConfig);
        } else {
            deployment = cluster ? new OwnCluster(hosts, config) : new SingleServer(hosts.get(0), config);
        }
        Connections servers = new Connections(deployment, config, timeout);
        return new RedisBackend(new Settings(uri.toString(), prefix, replicas, cluster, context), servers, poll)
                .probed(new Probe(uri.toString(), prefix, replicas, cluster));
    }

    private static void requireAllUsed(StoreUri uri) {
        boolean user = !uri.get(SENTINEL_USER).isEmpty();
        boolean password = !uri.get(SENTINEL_PASSWORD).isEmpty();
        if ((user || password) && !uri.scheme().equals(SENTINEL)) {
            throw new IllegalArgumentException(
                    "options sentinel-user and sentinel-password are for redis+sentinel only; use user and password");
        }
        if (user && !password) {
            throw new IllegalArgumentException("sentinel-user is given without sentinel-password");
        }
        if (uri.scheme().equals(SECURE) && uri.options().containsKey(TLS.name()) && !uri.get(TLS)) {
            throw new IllegalArgumentException("rediss always uses TLS; remove tls=false, or use redis://");
        }
    }

    private static List<HostAndPort> hosts(StoreUri uri, int port, boolean several) {
        List<HostAndPort> hosts = uri.hosts().stream()
                .map(host -> new HostAndPort(host.name(), host.port().orElse(port)))
                .toList();
        if (hosts.isEmpty()) {
            throw new IllegalArgumentException(
                    "uri names no host; expected for example " + uri.scheme() + "://host:" + port);
        }
        if (hosts.size() > 1 && !several) {
            throw new IllegalArgumentException("uri names " + hosts.size() + " hosts, and " + uri.scheme()
                    + " accepts only one: use redis+sentinel, redis+cluster or redlock for several");
        }
        return hosts;
    }

    private static int database(StoreUri uri, boolean sentinel, boolean cluster) {
        boolean given = uri.options().containsKey(DATABASE.name());
        if (sentinel) {
            return uri.get(DATABASE);
        }
        if (given) {
            throw new IllegalArgumentException("option database is for redis+sentinel only: "
                    + (cluster
                            ? "a cluster has only one database"
                            : "put the database in the path, as in redis://host/1"));
        }
        String path = uri.path();
        if (path.isEmpty() || path.equals("/")) {
            return 0;
        }
        if (cluster || !path.matches("/\\d{1,6}")) {
            throw new IllegalArgumentException(
                    cluster
                            ? "uri has a path, but a cluster has only one database"
                            : "the path of the uri must be the number of a database, as in redis://host/1");
        }
        return Integer.parseInt(path.substring(1));
    }

    private static String master(StoreUri uri) {
        String path = uri.path();
        if (path.length() < 2 || path.indexOf('/', 1) >= 0) {
            throw new IllegalArgumentException(
                    "the path of the uri must be the name of the master, as in redis+sentinel://host/mymaster");
        }
        return path.substring(1);
    }

    private static @Nullable String emptyToNull(String text) {
        return text.isEmpty() ? null : text;
    }
}
