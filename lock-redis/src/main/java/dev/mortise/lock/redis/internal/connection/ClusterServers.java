package dev.mortise.lock.redis.internal.connection;

import org.jspecify.annotations.Nullable;
import redis.clients.jedis.Connection;
import redis.clients.jedis.ConnectionPool;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.providers.ClusterConnectionProvider;

/** A Cluster behind a Jedis {@link ClusterConnectionProvider}, which keeps the slot map and the pools. */
public record ClusterServers(ClusterConnectionProvider provider) implements Servers {
    @Override
    public @Nullable HostAndPort master(int slot) {
        return provider.getNode(slot);
    }

    @Override
    public Connection borrow(HostAndPort server) {
        return provider.getConnection(server);
    }

    @Override
    public void closeIdle(HostAndPort server) {
        ConnectionPool pool = provider.getNodes().get(server.toString());
        if (pool != null) {
            pool.clear();
        }
    }

    /** The provider has read the topology in its constructor. */
    @Override
    public void discover() {}

    @Override
    public void refresh(@Nullable HostAndPort suspect) {
        provider.renewSlotCache();
    }

    @Override
    public boolean isCluster() {
        return true;
    }
}
