package dev.mortise.lock.redis;

import dev.mortise.lock.internal.StoreFailure;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.Connection;
import redis.clients.jedis.ConnectionPool;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.providers.ClusterConnectionProvider;

/** A Cluster behind a Jedis {@link ClusterConnectionProvider}, which keeps the slot map and the pools. */
abstract class ClusterServers implements Servers {
    /** Null until the first {@link #refresh}. */
    abstract @Nullable ClusterConnectionProvider provider();

    /** Over the application's provider. */
    static Servers over(ClusterConnectionProvider provider) {
        return new ClusterServers() {
            @Override
            ClusterConnectionProvider provider() {
                return provider;
            }

            @Override
            public void discover() {}

            @Override
            public void refresh(@Nullable HostAndPort suspect) {
                provider.renewSlotCache();
            }
        };
    }

    /** For {@code redis+cluster://}. */
    static Servers open(List<HostAndPort> seeds, ClientConfig config) {
        return new Own(seeds, config);
    }

    @Override
    public @Nullable HostAndPort master(int slot) {
        ClusterConnectionProvider provider = provider();
        return provider == null ? null : provider.getNode(slot);
    }

    @Override
    public Connection borrow(HostAndPort server) {
        return Objects.requireNonNull(provider()).getConnection(server);
    }

    @Override
    public void closeIdle(HostAndPort server) {
        ConnectionPool pool = Objects.requireNonNull(provider()).getNodes().get(server.toString());
        if (pool != null) {
            pool.clear();
        }
    }

    @Override
    public boolean isCluster() {
        return true;
    }

    /** Hands Jedis a server that responds: it would spend a whole timeout on each seed that hangs. */
    private static final class Own extends ClusterServers {
        private final Seeds seeds;
        private final ClientConfig config;
        private final ClientConfig seedConfig;
        private volatile @Nullable ClusterConnectionProvider provider;
        private volatile boolean closed;

        Own(List<HostAndPort> seeds, ClientConfig config) {
            this.seeds = Seeds.ofCluster(seeds);
            this.config = config;
            seedConfig = config.forSeeds(seeds.size());
        }

        @Override
        @Nullable
        ClusterConnectionProvider provider() {
            return provider;
        }

        @Override
        public void refresh(@Nullable HostAndPort suspect) {
            ClusterConnectionProvider known = provider;
            // Includes the replicas, which matter when all masters have failed.
            List<HostAndPort> members = known == null
                    ? List.of()
                    : known.getNodes().keySet().stream().map(HostAndPort::from).toList();
            provider = seeds.first(members, suspect, seed -> {
                requireUsable(seed, (List<?>) seedConfig.ask(seed, Protocol.Command.CLUSTER, "SLOTS"));
                if (known == null) {
                    return new ClusterConnectionProvider(Set.of(seed), config, ClientConfig.pool());
                }
                try (Connection connection = new Connection(seed, seedConfig)) {
                    known.renewSlotCache(connection);
                }
                return known;
            });
            if (closed) {
                close();
            }
        }

        /** Explains the slot maps that Jedis rejects. */
        private static void requireUsable(HostAndPort seed, List<?> ranges) {
            long slots = 0;
            for (Object each : ranges) {
                List<?> range = (List<?>) each;
                slots += (Long) range.get(1) - (Long) range.get(0) + 1;
                if (((List<?>) range.get(2)).get(0) == null) {
                    throw new ConnectFailure(new StoreFailure(
                            seed + " announces no addresses of its cluster",
                            "set cluster-preferred-endpoint-type to ip or hostname",
                            false,
                            null));
                }
            }
            if (slots < StoredLayout.SLOTS) {
                throw new ConnectFailure(
                        seed
                                + (slots == 0
                                        ? " keeps no slots of a cluster"
                                        : " knows a master for only " + slots + " slots"),
                        "give addresses of servers that belong to the cluster, and assign all 16384 slots",
                        null);
            }
        }

        @Override
        public void close() {
            closed = true;
            ClusterConnectionProvider current = provider;
            if (current != null) {
                current.close();
            }
        }
    }
}
