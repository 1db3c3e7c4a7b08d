package dev.mortise.lock.redis;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Ports;
import dev.mortise.lock.redis.internal.connection.ClientConfig;
import dev.mortise.lock.redis.internal.connection.OwnCluster;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import redis.clients.jedis.Connection;
import redis.clients.jedis.HostAndPort;

class OwnClusterTest {
    @Test
    void aRefreshClosesOnlyThePoolsOfServersOutsideTheMap() {
        ClientConfig config = new ClientConfig(null, Optional::empty, 0, null, Duration.ofSeconds(10), "127.0.0.1");
        try (RedisServer member =
                        new RedisServer("--cluster-enabled", "yes", "--cluster-port", String.valueOf(Ports.free()));
                RedisServer former = new RedisServer();
                OwnCluster cluster = new OwnCluster(List.of(address(member)), config)) {
            member.ask("CLUSTER", "ADDSLOTS", "0");
            Connection kept = cluster.borrow(address(member));
            Connection dropped = cluster.borrow(address(former));
            kept.close();
            dropped.close();
            cluster.refresh(null);
            assertThat(kept.isConnected()).isTrue();
            assertThat(dropped.isConnected()).isFalse();
        }
    }

    private static HostAndPort address(RedisServer server) {
        return new HostAndPort("127.0.0.1", server.port());
    }
}
