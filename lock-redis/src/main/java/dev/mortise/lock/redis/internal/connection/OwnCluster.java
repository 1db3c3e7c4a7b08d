package dev.mortise.lock.redis.internal.connection;

import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.Connection;
import redis.clients.jedis.ConnectionPool;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.providers.ClusterConnectionProvider;

/**
 * The Cluster behind {@code redis+cluster://}. It gives Jedis a seed that responds, because Jedis would spend a whole
 * timeout on each seed that hangs. After the first slot map that Jedis would reject, it routes by its own
 * {@link SlotMap}.
 */
public final class OwnCluster implements Servers {
    private final Seeds seeds;
    private final ClientConfig config;
    private final ClientConfig seedConfig;
    private final Map<HostAndPort, ConnectionPool> fallbackPools = new ConcurrentHashMap<>();
    private volatile @Nullable SlotMap fallback;
    private volatile @Nullable ClusterServers jedis;
    private volatile boolean closed;

    public OwnCluster(List<HostAndPort> seeds, ClientConfig config) {
        this.seeds = Seeds.ofCluster(seeds);
        this.config = config;
        seedConfig = config.forSeeds(seeds.size());
    }

    @Override
    public @Nullable HostAndPort master(int slot) {
        SlotMap map = fallback;
        ClusterServers known = jedis;
        return map != null ? map.master(slot) : known != null ? known.master(slot) : null;
    }

    @Override
    public Connection borrow(HostAndPort server) {
        if (fallback == null) {
            return Objects.requireNonNull(jedis).borrow(server);
        }
        ConnectionPool pool =
                fallbackPools.computeIfAbsent(server, key -> new ConnectionPool(key, config, ClientConfig.pool()));
        if (closed) {
            pool.close();
        }
        return pool.getResource();
    }

    @Override
    public void closeIdle(HostAndPort server) {
        ConnectionPool pool = fallbackPools.get(server);
        ClusterServers known = jedis;
        if (pool != null) {
            pool.clear();
        } else if (known != null) {
            known.closeIdle(server);
        }
    }

    @Override
    public void refresh(@Nullable HostAndPort suspect) {
        SlotMap unused = seeds.first(members(), suspect, this::readFrom);
        if (closed) {
            close();
        }
    }

    /** Returns the known nodes. They include the replicas, which matter when all masters have failed. */
    private Collection<HostAndPort> members() {
        SlotMap map = fallback;
        ClusterServers known = jedis;
        if (map != null) {
            return map.members();
        }
        return known == null
                ? List.of()
                : known.provider().getNodes().keySet().stream()
                        .map(HostAndPort::from)
                        .toList();
    }

    private SlotMap readFrom(HostAndPort seed) {
        SlotMap map = new SlotMap(seed, (List<?>) seedConfig.query(seed, Protocol.Command.CLUSTER, "SLOTS"));
        ClusterServers known = jedis;
        if (map.masters().isEmpty()) {
            throw new ConnectFailure(
                    seed + " serves no cluster slots",
                    "give addresses of servers that belong to the cluster, and assign the slots",
                    null);
        } else if (fallback != null || !map.suitsJedis()) {
            fallback = map;
        } else if (known == null) {
            jedis = new ClusterServers(new ClusterConnectionProvider(Set.of(seed), config, ClientConfig.pool()));
        } else {
            try (Connection connection = new Connection(seed, seedConfig)) {
                known.provider().renewSlotCache(connection);
            }
        }
        return map;
    }

    @Override
    public boolean isCluster() {
        return true;
    }

    @Override
    public void close() {
        closed = true;
        ClusterServers known = jedis;
        if (known != null) {
            known.provider().close();
        }
        fallbackPools.values().forEach(ConnectionPool::close);
    }
}
