package dev.mortise.lock.redis;

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.Connection;
import redis.clients.jedis.ConnectionPool;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.exceptions.JedisConnectionException;
import redis.clients.jedis.exceptions.JedisException;

/**
 * The application's {@code JedisCluster} or {@code RedisClusterClient}. These expose their pools but not their slot
 * map, which renewals need to send one pipeline per master.
 */
final class ApplicationCluster implements Servers {
    private final UnifiedJedis client;
    private final Supplier<Map<String, ConnectionPool>> pools;
    private final String prefix;
    private final Duration callTimeout;
    private final Seeds seeds = Seeds.ofCluster(List.of());
    private volatile @Nullable SlotMap slots;

    ApplicationCluster(
            UnifiedJedis client, Supplier<Map<String, ConnectionPool>> pools, String prefix, Duration callTimeout) {
        this.client = client;
        this.pools = pools;
        this.prefix = prefix;
        this.callTimeout = callTimeout;
    }

    @Override
    public @Nullable HostAndPort master(int slot) {
        SlotMap known = slots;
        return known == null ? null : known.master(slot);
    }

    @Override
    public Connection borrow(HostAndPort server) {
        ConnectionPool pool = pools.get().get(server.toString());
        if (pool == null) {
            throw new JedisConnectionException("the application's client has not found " + server + " yet");
        }
        return ApplicationPool.borrow(pool, callTimeout);
    }

    @Override
    public void closeIdle(HostAndPort server) {
        ConnectionPool pool = pools.get().get(server.toString());
        if (pool != null) {
            pool.clear();
        }
    }

    @Override
    public void refresh(@Nullable HostAndPort suspect) {
        List<HostAndPort> members =
                pools.get().keySet().stream().map(HostAndPort::from).toList();
        SlotMap map = seeds.first(members, suspect, member -> {
            try (Connection connection = borrow(member)) {
                connection.sendCommand(Protocol.Command.CLUSTER, "SLOTS");
                return new SlotMap(member, (List<?>) connection.getOne());
            }
        });
        slots = map;
        Set<HostAndPort> unknown = new HashSet<>(map.masters());
        members.forEach(unknown::remove);
        for (int i = 0; !unknown.isEmpty(); i++) {
            StoredLayout keys = StoredLayout.of(prefix, String.valueOf(i));
            if (unknown.remove(map.master(keys.slot()))) {
                provokeRedirect(keys);
            }
        }
    }

    /** The only way, in all Jedis versions, to make the client discover a new master. */
    private void provokeRedirect(StoredLayout keys) {
        try {
            String unused = client.get(keys.fence());
        } catch (JedisException e) {
            System.getLogger(ApplicationCluster.class.getName())
                    .log(System.Logger.Level.DEBUG, "discovering a new master", e);
        }
    }

    @Override
    public boolean isCluster() {
        return true;
    }
}
