package dev.mortise.lock.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.InCi;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LogLines;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.TcpProxy;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import org.apache.zookeeper.ZooKeeper;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests sessions under the limits that servers set. */
@Thorough
class SessionLimitsTest {
    private static ZooKeeperBackend connect(String hosts) {
        return ZooKeeperStore.connect(hosts, Duration.ofSeconds(3), Map.of());
    }

    private static Grant grant(LockBackend backend, String name, Duration lease) throws InterruptedException {
        return backend.acquire(Holds.claim(name, lease), Duration.ZERO).grant().orElseThrow();
    }

    @Test
    @Thorough("rule 8.1; adds new clients with a long lease while a follower hangs")
    void newClientsWithALongLeaseAvoidAHungFollower() throws Exception {
        try (ZooKeeperCluster cluster = new ZooKeeperCluster(3)) {
            cluster.server((cluster.leader() + 1) % 3).signal("STOP");
            for (int i = 0; i < 24; i++) {
                try (LockBackend backend = connect(cluster.connectString())) {
                    assertThat(backend.release(grant(backend, "name", Duration.ofMinutes(10))
                                    .claim()))
                            .isTrue();
                }
            }
        }
    }

    /** An empty setting is ZooKeeper's default, which is 40 s at this tick. */
    @ParameterizedTest
    @CsvSource({"'', '', 0", "50000, '', 0", "38000, '', 1", "'', ?lease=25s, 1", "'', ?lease=31s, 1"})
    void aShortenedLeaseCausesAWarningUnlessTheSettingsAreTheDefaults(String sessionMillis, String query, int warnings)
            throws Exception {
        try (ZooKeeperServer server = new ZooKeeperServer("tickTime=2000", "maxSessionTimeout=" + sessionMillis);
                LogLines log = new LogLines();
                LockClient client = LockClient.connect("zookeeper://" + server.connectString() + query)) {
            client.lock("name").run(lease -> {});
            assertThat(log.containing("maxSessionTimeout")).hasSize(warnings);
        }
    }

    @Test
    void manyLeaseLengthsShareFewSessions() throws Exception {
        try (ZooKeeperServer server = new ZooKeeperServer("maxClientCnxns=10", "maxSessionTimeout=40000");
                LockBackend backend = connect(server.connectString())) {
            for (int i = 0; i < 200; i++) {
                Duration asked = Duration.ofMillis(10_000 + 10L * i * i);
                Duration possible = Collections.min(List.of(asked, Duration.ofSeconds(20)));
                assertThat(grant(backend, "name-" + i, asked).lease()).isBetween(possible.dividedBy(2), possible);
            }
        }
    }

    /**
     * The connection is cut right after the session resumes, so no renewal can report the shorter session to the
     * holder.
     */
    @Test
    @InCi("a server that shortens a session")
    void loweredSessionTimeoutCausesNoSecondHolder() throws Exception {
        try (ZooKeeperServer server = new ZooKeeperServer("maxSessionTimeout=30000");
                TcpProxy proxy = new TcpProxy(server.port());
                LockBackend holder = connect("127.0.0.1:" + proxy.port())) {
            Grant held = grant(holder, "name", Duration.ofSeconds(15));
            server.stop();
            server.configure("maxSessionTimeout=2000");
            server.start();
            await().atMost(Duration.ofSeconds(40))
                    .until(() ->
                            !server.metrics().get("connection_revalidate_count").equals("0"));
            proxy.refuse(true);
            proxy.cut();
            try (LockBackend rival = connect(server.connectString())) {
                assertThat(rival.acquire(Holds.claim("name", Duration.ofSeconds(1)), Duration.ofMinutes(1))
                                .grant())
                        .isPresent();
                assertThat(System.nanoTime() - Holds.deadline(held)).isPositive();
            }
        }
    }

    @Test
    @Thorough("loweredSessionTimeoutCausesNoSecondHolder")
    void holderKeepsItsLockWithTheLoweredTimeout() throws Exception {
        try (ZooKeeperServer server = new ZooKeeperServer("maxSessionTimeout=40000");
                LockClient client = LockClient.connect("zookeeper://" + server.connectString())) {
            Lease lease = client.lock("name").acquire();
            server.stop();
            server.configure("maxSessionTimeout=6000");
            server.start();
            await().during(Duration.ofSeconds(22))
                    .atMost(Duration.ofSeconds(30))
                    .until(lease::isHeld);
            assertThat(lease.remaining()).isLessThan(Duration.ofSeconds(3));
        }
    }

    /** The end of a session is logged as one record with all its paths, and a server cannot read records over 2 MB. */
    @Test
    @Thorough("a load test")
    void serverRestartsAfterSessionsWithMegabytesOfPaths() throws Exception {
        try (ZooKeeperServer server = new ZooKeeperServer()) {
            try (LockBackend backend = connect(server.connectString())) {
                for (int i = 0; i < 1600; i++) {
                    grant(backend, i + "\u20ac".repeat(168), Duration.ofSeconds(30));
                }
            }
            await().until(() -> server.metrics().get("ephemerals_count").equals("0"));
            server.kill();
            server.start();
            try (LockBackend backend = connect(server.connectString())) {
                assertThat(grant(backend, "name", Duration.ofSeconds(30)).token())
                        .isGreaterThan(1600);
            }
        }
    }

    @Test
    void tokenOfAFirstTurnIsFourTimesTheCzxid() throws Exception {
        try (ZooKeeperServer server = new ZooKeeperServer();
                ZooKeeper inspector = Inspector.open(server.connectString());
                LockClient client = LockClient.connect("zookeeper://" + server.connectString());
                Lease lease = client.lock("name").acquire()) {
            String node = "/mortise/name/"
                    + inspector.getChildren("/mortise/name", false).get(0);
            assertThat(lease.token())
                    .isEqualTo(4 * inspector.exists(node, false).getCzxid());
        }
    }
}
