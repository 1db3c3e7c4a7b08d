package dev.mortise.lock.redis.internal.connection;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.Connection;
import redis.clients.jedis.ConnectionPool;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Protocol;

/**
 * The Cluster behind {@code redis+cluster://}. It routes by its own {@link SlotMap}, because Jedis rejects a map with
 * unassigned slots or without addresses, and spends a whole timeout on each seed that hangs.
 */
public final class OwnCluster implements Servers {
    private final Seeds seeds;
    private final ClientConfig config;
    private final ClientConfig seedConfig;
    private final Map<HostAndPort, ConnectionPool> pools = new ConcurrentHashMap<>();
    private volatile @Nullable SlotMap slots;
    private volatile boolean closed;

    public OwnCluster(List<HostAndPort> seeds, ClientConfig config) {
        this.seeds = Seeds.ofCluster(seeds);
        this.config = config;
        seedConfig = config.forSeeds(seeds.size());
    }

    @Override
    public @Nullable HostAndPort master(int slot) {
        SlotMap map = slots;
        return map != null ? map.master(slot) : null;
    }

    @Override
    public Connection borrow(HostAndPort server) {
        ConnectionPool pool =
                pools.computeIfAbsent(server, key -> new ConnectionPool(key, config, ClientConfig.pool()));
        if (closed) {
            pool.close();
        }
        return pool.getResource();
    }

    @Override
    public void closeIdle(HostAndPort server) {
        ConnectionPool pool = pools.get(server);
        if (pool != null) {
            pool.clear();
        }
    }

    @Override
    public void refresh(@Nullable HostAndPort suspect) {
        SlotMap known = slots;
        // The members include the replicas, which matter when all masters have failed.
        SlotMap map = seeds.first(known == null ? Set.of() : known.members(), suspect, this::readFrom);
        slots = map;
        Set<HostAndPort> members = map.members();
        pools.forEach((server, pool) -> {
            if (!members.contains(server) && pools.remove(server, pool)) {
                pool.close();
            }
        });
    }

    private SlotMap readFrom(HostAndPort seed) {
        SlotMap map = new SlotMap(seed, (List<?>) seedConfig.query(seed, Protocol.Command.CLUSTER, "SLOTS"));
        if (map.masters().isEmpty()) {
            throw new ConnectFailure(
                    seed + " serves no cluster slots",
                    "give addresses of servers that belong to the cluster, and assign the slots",
                    null);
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
        pools.values().forEach(ConnectionPool::close);
    }
}
