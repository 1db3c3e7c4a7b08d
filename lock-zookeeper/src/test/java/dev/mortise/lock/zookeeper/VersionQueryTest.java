package dev.mortise.lock.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.tck.TcpProxy;
import dev.mortise.lock.zookeeper.internal.connection.VersionQuery;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import org.apache.zookeeper.client.ZKClientConfig;
import org.junit.jupiter.api.Test;

class VersionQueryTest {
    @Test
    void readsTheVersionThroughAProxyAndOmitsASilentServer() {
        try (ZooKeeperStore store = new ZooKeeperStore()) {
            List<InetSocketAddress> servers = List.of(new InetSocketAddress("127.0.0.1", store.network.port()));
            assertThat(VersionQuery.of(servers, new ZKClientConfig(), Duration.ofSeconds(30)))
                    .containsExactly("ZooKeeper " + store.server.version());
            store.network.replies(TcpProxy.Mode.HOLD);
            assertThat(VersionQuery.of(servers, new ZKClientConfig(), Duration.ofMillis(100)))
                    .isEmpty();
        }
    }
}
