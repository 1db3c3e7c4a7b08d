package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.etcd.Clients.Via;
import dev.mortise.lock.tck.TcpProxy;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Tests a running cluster under load, with slow responses, a stopped member and a full database. */
@Thorough("rules 8.1 to 8.6; adds clients at a follower, late responses and a full database")
class ClusterOperationTest {
    private static final String[] DEFAULTS = EtcdServer.DEFAULT_ELECTIONS.toArray(String[]::new);

    @ParameterizedTest
    @EnumSource
    void clientAtAFollowerKeepsAndReleasesTenThousandLocks(Via via) {
        try (EtcdCluster cluster = new EtcdCluster(3, DEFAULTS);
                Clients clients = new Clients()) {
            EtcdServer follower = cluster.member((cluster.leader() + 1) % 3);
            LockClient client = clients.client(via, 30, follower.port());
            cluster.delayPeers(Duration.ofMillis(2));
            List<Lease> leases = Clients.hold(client, 10_000);
            long before = follower.messages("LeaseKeepAlive");
            Clients.assertHeldFor(40, leases);
            long keepAlives = follower.messages("LeaseKeepAlive") - before;
            assertThat(keepAlives).as("five a second for each thousand").isLessThan(40 * 5 * 10);
            long start = System.nanoTime();
            client.close();
            System.out.println(via + ": " + keepAlives + " keep-alives in 40 s; closed in "
                    + Duration.ofNanos(System.nanoTime() - start));
            assertThat(follower.count("mortise//lock-")).isZero();
        }
    }

    @ParameterizedTest
    @EnumSource
    void lateResponsesRenew(Via via) throws Exception {
        try (EtcdServer server = new EtcdServer();
                TcpProxy proxy = new TcpProxy(server.port());
                Clients clients = new Clients()) {
            List<Lease> leases = Clients.hold(clients.client(via, 20, proxy.port()), 5);
            proxy.delayReplies(Duration.ofMillis(900));
            Clients.assertHeldFor(22, leases);
            proxy.heal();
        }
    }

    @ParameterizedTest
    @EnumSource
    void firstCallSucceedsWhileTheFollowerInUseIsStopped(Via via) throws Exception {
        try (EtcdCluster cluster = new EtcdCluster(3, DEFAULTS);
                Clients clients = new Clients()) {
            int follower = (cluster.leader() + 1) % 3;
            LockClient client = clients.client(
                    via,
                    30,
                    IntStream.range(0, 3)
                            .map(i -> cluster.member((follower + i) % 3).port())
                            .toArray());
            client.lock("name").acquire().close();
            cluster.member(follower).freeze();
            try {
                for (int i = 0; i < 6; i++) {
                    client.lock("name").tryAcquire().orElseThrow().close();
                }
            } finally {
                cluster.member(follower).resume();
            }
            // The resumed member still forwards the request that it had received.
            await().during(Duration.ofSeconds(2))
                    .until(() -> cluster.member(follower).count("mortise//name") == 0);
        }
    }

    @ParameterizedTest
    @EnumSource
    void noLockStaysBlockedAfterTheDatabaseWasFull(Via via) throws Exception {
        try (EtcdServer server = new EtcdServer("--quota-backend-bytes", "1000000");
                Clients clients = new Clients()) {
            LockClient client = clients.client(via, 12, server.port());
            List<CompletableFuture<Throwable>> failures = IntStream.range(0, 32)
                    .mapToObj(i -> CompletableFuture.supplyAsync(
                            () -> catchThrowable(() -> {
                                while (true) {
                                    client.lock("lock-" + i + "x".repeat(400))
                                            .acquire()
                                            .close();
                                }
                            }),
                            EtcdStore::inAThread))
                    .toList();
            failures.forEach(failure -> assertThat(failure.join()).hasMessageContaining("database space exceeded"));
            server.ctl(
                    "compact",
                    "--physical",
                    server.post("/v3/maintenance/status", "{}").replaceAll("(?s).*\"revision\":\"(\\d+)\".*", "$1"));
            server.ctl("defrag");
            server.ctl("alarm", "disarm");
            await().atMost(Duration.ofSeconds(20)).until(() -> {
                // Keeps the client's etcd leases in use.
                client.lock("other").acquire().close();
                return server.count("mortise//lock-") == 0;
            });
        }
    }
}
