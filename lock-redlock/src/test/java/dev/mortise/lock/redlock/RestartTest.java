package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Servers restart as they do during maintenance, and the clients recover without an operator. */
@Thorough
class RestartTest {
    private static final Duration LEASE = Duration.ofSeconds(3);
    private static final Duration SOON = Duration.ofSeconds(30);

    private final Deployment three = Deployment.threeDurable();
    private final Holds holds = new Holds();

    @AfterEach
    void close() {
        three.close();
    }

    private void runOnce() throws InterruptedException {
        try (LockBackend client = three.client()) {
            holds.release(client, holds.sure(client, "job", LEASE));
        }
    }

    @Test
    void oneShortLivedClientReadmitsARestartedServer() throws Exception {
        three.servers.get(0).restart();
        // Retry, because on a busy machine the restarted server may respond only after the client has closed.
        await().atMost(SOON).until(() -> {
            runOnce();
            return Deployment.hasState(three.servers.get(0));
        });
    }

    @Test
    void idleClientReadmitsARestartedServer() {
        three.client();
        three.servers.get(0).restart();
        await().atMost(SOON).until(() -> Deployment.votes(three.servers.get(0)));
    }

    @ParameterizedTest
    @CsvSource({"2, true", "2, false", "3, true"})
    void newClientRestoresAMajorityAfterTheHoldersDeadline(int restarts, boolean withData) throws Exception {
        try (LockBackend crashed = three.client()) {
            holds.sure(crashed, "job", LEASE);
        }
        for (RedisServer server : three.servers.subList(0, restarts)) {
            server.kill();
            if (!withData) {
                server.wipe();
            }
            server.start();
        }
        runOnce();
        holds.judge(false);
    }

    /** The clocks alone would give a smaller token. */
    @Test
    void tokensContinueFromTheDataOfRestartedServers() throws Exception {
        long far = (System.currentTimeMillis() + Duration.ofHours(30).toMillis()) * 1000;
        for (RedisServer server : three.servers.subList(0, 2)) {
            server.ask("HSET", StoredLayout.META, "high", String.valueOf(far));
            server.restart();
        }
        assertThat(holds.sure(three.client(), "job", LEASE).token).isGreaterThan(far);
    }

    @Test
    void restoringWaitsForAllServers() {
        three.servers.get(0).restart();
        three.servers.get(1).kill();
        assertThatThrownBy(three::client)
                .isInstanceOfSatisfying(
                        LockStoreException.class,
                        e -> assertThat(e.isTransient()).isTrue())
                .hasMessageContaining("1 of 3 servers have valid lock state")
                .hasMessageContaining("start the missing servers");
    }

    @Test
    void interruptedRestoreIsFinishedByTheNextClient() throws Exception {
        three.servers.get(0).restart();
        three.servers.get(1).restart();
        CompletableFuture<Throwable> failure = new CompletableFuture<>();
        Thread opening = new Thread(() -> {
            try {
                three.client();
            } catch (LockStoreException e) {
                failure.complete(e);
            }
        });
        opening.start();
        await().until(() -> Deployment.hasLossId(three.servers.get(1)));
        opening.interrupt();
        assertThat(failure.get(30, TimeUnit.SECONDS)).hasMessageContaining("interrupted");
        runOnce();
    }

    /**
     * While one server cannot vote, a renewal needs both others. The servers do not sync to disk, because that can
     * stall on a busy machine.
     */
    @Test
    void leasesSurviveARollingRestart() throws Exception {
        try (Deployment inMemory = new Deployment(3).option("longest-lease", "8s")) {
            inMemory.initialise();
            try (LockClient client = LockClient.connect(inMemory.text(), Map.of("lease", "8s"))) {
                List<Lease> leases = new ArrayList<>();
                for (int i = 0; i < 1200; i++) {
                    leases.add(client.lock("lock-" + i).acquire());
                }
                for (RedisServer server : inMemory.servers) {
                    awaitEverywhere(inMemory, leases);
                    server.kill();
                    server.wipe();
                    server.start();
                }
                awaitEverywhere(inMemory, leases);
                await().atMost(SOON).during(Duration.ofSeconds(8)).untilAsserted(() -> assertNoneLost(leases));
            }
        }
    }

    private static void awaitEverywhere(Deployment deployment, List<Lease> leases) {
        await().atMost(SOON).until(() -> {
            assertNoneLost(leases);
            return deployment.servers.stream()
                    .allMatch(server -> Deployment.votes(server)
                            && ((List<?>) server.ask("KEYS", Deployment.lockKey("*"))).size() == leases.size());
        });
    }

    private static void assertNoneLost(List<Lease> leases) {
        leases.forEach(Lease::ensureHeld);
    }
}
