package dev.mortise.lock.redis.internal.connection;

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.Connection;
import redis.clients.jedis.ConnectionPool;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.exceptions.JedisConnectionException;
import redis.clients.jedis.exceptions.JedisException;
import redis.clients.jedis.util.JedisClusterCRC16;

/**
 * The application's {@code JedisCluster} or {@code RedisClusterClient}. These expose their pools but not their slot
 * map, which renewals need to send one pipeline per master.
 */
public final class ApplicationCluster implements Servers {
    private final UnifiedJedis client;
    private final Supplier<Map<String, ConnectionPool>> pools;

    /** Maps a lock name to one of its keys, which the application's user may read. */
    private final UnaryOperator<String> keyOf;

    private final Duration callTimeout;
    private final Seeds seeds = Seeds.ofCluster(List.of());
    private volatile @Nullable SlotMap slots;

    public ApplicationCluster(
            UnifiedJedis client,
            Supplier<Map<String, ConnectionPool>> pools,
            UnaryOperator<String> keyOf,
            Duration callTimeout) {
        this.client = client;
        this.pools = pools;
        this.keyOf = keyOf;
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
            String key = keyOf.apply(String.valueOf(i));
            if (unknown.remove(map.master(JedisClusterCRC16.getSlot(key)))) {
                provokeRedirect(key);
            }
        }
    }

    /**
     * Reads a key at a new master. A redirect is the only way, in all Jedis versions, to make the client discover that
     * master.
     */
    private void provokeRedirect(String key) {
        try {
            client.get(key);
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
