package dev.mortise.lock.etcd;

import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Ports;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.Thorough;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** A client with one address opens a new connection in time, and not too often. */
@Thorough
@ExtendWith(QuietLog.class)
class ReconnectTest {
    private static void assertRenewed(Lease lease) {
        Duration before = lease.remaining();
        await().atMost(ofSeconds(60))
                .until(() -> !lease.isHeld() || lease.remaining().compareTo(before) > 0);
        lease.ensureHeld();
    }

    /** Linux repeats an unanswered SYN after 15 or 19 s, and then not before 31 s. */
    @Test
    void aLeaseSurvivesAPartitionThatHealsBeforeItsDeadline() throws Exception {
        try (EtcdServer server = new EtcdServer();
                Balancer link = new Balancer(server.port());
                LockClient client = LockClient.connect(link.uri());
                Lease lease = client.lock("a").acquire()) {
            link.partition();
            assertThatThrownBy(() -> client.holder("a")).isInstanceOf(LockStoreException.class);
            await().atMost(ofSeconds(60)).until(() -> lease.remaining().toSeconds() < 7);
            link.heal();
            assertRenewed(lease);
        }
    }

    /** The kernel repeats the first SYN after 1 s. */
    @Test
    void aHandshakeOfOneSecondConnectsWhateverTheCallTimeout() throws Exception {
        try (EtcdServer server = new EtcdServer();
                Balancer link = new Balancer(server.port())) {
            LockClient.connect(link.uri()).close(); // Loads the classes.
            link.partition();
            CompletableFuture.delayedExecutor(900, TimeUnit.MILLISECONDS).execute(link::heal);
            try (LockClient client = LockClient.connect(link.uri() + "?call-timeout=500ms")) {
                assertThat(client.lock("a").tryRun(ofSeconds(30), lease -> {})).isTrue();
            }
        }
    }

    @Test
    void aConnectOutlastsSixSecondsOfDroppedPackets() throws Exception {
        try (EtcdServer server = new EtcdServer();
                Balancer link = new Balancer(server.port())) {
            LockClient.connect(link.uri()).close(); // Loads the classes.
            link.partition();
            CompletableFuture.delayedExecutor(6, TimeUnit.SECONDS).execute(link::heal);
            try (LockClient client = LockClient.connect(link.uri())) {
                assertThat(client.lock("a").tryRun(ofSeconds(30), lease -> {})).isTrue();
            }
        }
    }

    @Test
    void aConnectFailsAtOnceOnARefusedPortAndAfterTenSecondsOfDroppedPackets() throws Exception {
        try (EtcdServer server = new EtcdServer();
                Balancer link = new Balancer(server.port())) {
            LockClient.connect(link.uri()).close(); // Loads the classes.
            Stopwatch refused = Stopwatch.start();
            assertThatThrownBy(() -> LockClient.connect("etcd://127.0.0.1:" + Ports.free()))
                    .isInstanceOf(LockStoreException.class);
            refused.assertWithin(Duration.ZERO);

            link.partition();
            Stopwatch dropped = Stopwatch.start();
            assertThatThrownBy(() -> LockClient.connect(link.uri() + "?call-timeout=3s"))
                    .isInstanceOf(LockStoreException.class);
            dropped.assertWithin(ofSeconds(10));
        }
    }

    @Test
    void aClientKeepsItsConnectionWhileItsMemberHasNoQuorum() throws Exception {
        try (EtcdCluster cluster = new EtcdCluster(3)) {
            int follower = (cluster.leader() + 1) % 3;
            try (Balancer name = new Balancer(cluster.member(follower).port());
                    LockClient client = LockClient.connect(name.uri());
                    Lease lease = client.lock("a").acquire()) {
                name.stopAccepting();
                cluster.cutOff(follower);
                await().until(() -> cluster.member(follower).metric("etcd_server_has_leader") == 0);
                assertThatThrownBy(() -> client.holder("a")).isInstanceOf(LockStoreException.class);
                cluster.mend(follower);
                assertRenewed(lease);
            }
        }
    }

    /** The frozen member's kernel accepts a new connection, on which the client then waits for a greeting. */
    @Test
    void aClientLeavesAFrozenMemberThatItHasReconnectedTo() throws Exception {
        try (EtcdCluster cluster = new EtcdCluster(3)) {
            int leader = cluster.leader();
            EtcdServer frozen = cluster.member((leader + 1) % 3);
            try (Balancer name = new Balancer(frozen.port());
                    LockClient client = LockClient.connect(name.uri());
                    Lease lease = client.lock("a").acquire()) {
                frozen.freeze();
                try {
                    assertThatThrownBy(() -> client.holder("a")).isInstanceOf(LockStoreException.class);
                    name.target = cluster.member(leader).port();
                    assertRenewed(lease);
                } finally {
                    frozen.resume();
                }
            }
        }
    }

    @Test
    void aClientLeavesACutOffMemberAndKeepsItsLeaseAndItsPlace() throws Exception {
        try (EtcdCluster cluster = new EtcdCluster(3)) {
            int leader = cluster.leader();
            int follower = (leader + 1) % 3;
            EtcdServer healthy = cluster.member(leader);
            try (Balancer name = new Balancer(cluster.member(follower).port());
                    LockClient client = LockClient.connect(name.uri());
                    LockClient rival = LockClient.connect("etcd://127.0.0.1:" + healthy.port());
                    LockClient later = LockClient.connect("etcd://127.0.0.1:" + healthy.port());
                    Lease lease = client.lock("a").acquire();
                    Lease wanted = rival.lock("b").acquire()) {
                CompletableFuture<Long> first = join(client, healthy, 2);
                CompletableFuture<Long> second = join(later, healthy, 3);
                cluster.cutOff(follower);
                await().until(() -> cluster.member(follower).metric("etcd_server_has_leader") == 0);

                long start = System.nanoTime();
                name.connections.set(0);
                for (int i = 0; i < 2; i++) {
                    assertThatThrownBy(() -> client.holder("a")).isInstanceOf(LockStoreException.class);
                }
                long seconds = TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - start);
                assertThat(name.connections).as("without a quorum").hasValueLessThan((int) seconds + 5);

                name.target = healthy.port();
                assertRenewed(lease);
                assertThat(wanted.release()).isTrue();
                assertThat(first.get()).isLessThan(second.get());
            }
        }
    }

    /** Waits for the lock "b" at this position, and yields the token. */
    private static CompletableFuture<Long> join(LockClient client, EtcdServer server, int position) {
        CompletableFuture<Long> token =
                client.lock("b").callAsync(lease -> CompletableFuture.completedFuture(lease.token()));
        await().until(() -> server.count("mortise//b/") == position);
        return token;
    }
}
