package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.DistributedLock;
import dev.mortise.lock.Election;
import dev.mortise.lock.Lease;
import dev.mortise.lock.Leases;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Outcome;
import dev.mortise.lock.etcd.EtcdServer;
import dev.mortise.lock.jdbc.MariaDbServer;
import dev.mortise.lock.jdbc.PostgresServer;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.redlock.RedlockLocks;
import dev.mortise.lock.zookeeper.ZooKeeperServer;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** All stores work at the same time on the command line's class path, so their libraries do not conflict. */
class AllStoresTest {
    @TempDir
    private Path folder;

    private final List<AutoCloseable> running = new ArrayList<>();

    /** Registers a server for cleanup and returns its address. Add a new store to {@link #uris}. */
    private <T extends AutoCloseable> String start(T server, Function<T, String> where) {
        running.add(server);
        return where.apply(server);
    }

    private List<String> uris() {
        return List.of(
                "jdbc:sqlite:" + folder.resolve("locks.db"),
                start(new RedisServer(), server -> "redis://127.0.0.1:" + server.port()),
                "redlock://" + start(new RedisServer(), server -> "127.0.0.1:" + server.port())
                        + start(new RedisServer(), server -> ",127.0.0.1:" + server.port())
                        + start(new RedisServer(), server -> ",127.0.0.1:" + server.port()),
                start(new EtcdServer(), server -> "etcd://127.0.0.1:" + server.port()),
                start(new ZooKeeperServer(), server -> "zookeeper://" + server.connectString()),
                start(new PostgresServer(), PostgresServer::url),
                start(new MariaDbServer(), server -> server.url("test")),
                "jdbc:h2:file:" + folder.resolve("h2"));
    }

    @Test
    void holdsALockInEveryStoreAtOnce() throws Exception {
        List<Lease> leases = new ArrayList<>();
        List<LockClient> clients = new ArrayList<>();
        try {
            for (String uri : uris()) {
                if (uri.startsWith("redlock")) {
                    RedlockLocks.initialise(uri, Map.of()); // Without this, new servers do not vote yet.
                }
                LockClient client = LockClient.connect(
                        uri, uri.matches("jdbc:(postgresql|mariadb):.*") ? Map.of("user", "test") : Map.of());
                clients.add(client);
                Optional<Lease> lease = client.lock("all").tryAcquire();
                assertThat(lease).as(uri).isPresent();
                leases.add(lease.get());
                assertThat(client.lock("all").tryAcquire()).as(uri).isEmpty();
            }
            for (Lease lease : leases) {
                assertThat(lease.isHeld()).isTrue();
                assertThat(lease.release()).isTrue();
            }
            for (LockClient client : clients) {
                assertRecipesWork(client);
            }
        } finally {
            for (LockClient client : clients) {
                client.close();
            }
            for (AutoCloseable each : running) {
                each.close();
            }
        }
    }

    private static void assertRecipesWork(LockClient client) throws Exception {
        String store = client.toString();
        Instant slot = Instant.now();
        assertThat(client.job("job").atMostOnce(slot, Duration.ZERO, lease -> {}))
                .as(store)
                .isEqualTo(Outcome.RAN);
        assertThat(client.job("job").atMostOnce(slot, Duration.ZERO, lease -> {}))
                .as(store)
                .isEqualTo(Outcome.ALREADY_DONE);

        try (Election election = client.lock("r/leader").elect(lease -> new CountDownLatch(1).await());
                Leases set = client.all("r/b", "r/a").acquire();
                Lease permit = client.permits("r/p", 1).acquire()) {
            await().atMost(Mortise.LONG).until(() -> election.lease().isPresent());
            assertThat(election.leader().orElseThrow().token())
                    .as(store)
                    .isEqualTo(election.lease().orElseThrow().token());
            assertThat(client.holders("r/", 10)).as(store).containsOnlyKeys("r/a", "r/b", "r/leader", "r/p#permit-0");
        }

        if (!client.guarantees().outlivesClient()) {
            assertThat(client.guarantees().whyNoHandover()).as(store).isPresent();
            return;
        }
        DistributedLock cart = client.lock("cart");
        String first = cart.holdFor(Duration.ofMinutes(10)).acquire().detach();
        String second = cart.adopt(first).orElseThrow().detach();
        assertThat(cart.checkTicket(first)).as(store).isEmpty();
        assertThat(cart.checkTicket(second).orElseThrow())
                .as(store)
                .isBetween(Duration.ofMinutes(9), Duration.ofMinutes(10));
        assertThat(client.revoke("cart", client.holder("cart").orElseThrow().owner()))
                .as(store)
                .contains(Duration.ZERO);
        assertThat(cart.tryAcquire().orElseThrow().release()).as(store).isTrue();
    }
}
