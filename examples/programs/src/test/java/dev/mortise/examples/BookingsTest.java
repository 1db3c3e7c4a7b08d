package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.redlock.RedlockLocks;
import dev.mortise.lock.tck.testing.ServerProcess;
import dev.mortise.lock.zookeeper.ZooKeeperServer;
import java.sql.Connection;
import java.sql.DriverManager;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.ValueSource;

/** The ledger has each order and event once, on the stores without hand-over, whichever process is killed or paused. */
@Thorough("kills and pauses servers for longer than a lease")
@ParameterizedClass
@ValueSource(strings = {"zookeeper", "redlock"})
class BookingsTest extends Programs {
    private static final String LEDGER = "SELECT entry FROM ledger";

    @Parameter
    String kind;

    private String store;
    private Consumer<String> signalStore;
    private Runnable crashStore;

    @BeforeEach
    void startStore() {
        if (kind.equals("zookeeper")) {
            ZooKeeperServer server = own(new ZooKeeperServer());
            store = "zookeeper://" + server.connectString() + "?lease=4s";
            signalStore = server::signal;
            crashStore = () -> {
                server.kill();
                server.start();
            };
        } else {
            List<RedisServer> servers =
                    Stream.generate(() -> own(new RedisServer())).limit(3).toList();
            String uri = servers.stream()
                    .map(server -> "127.0.0.1:" + server.port())
                    .collect(Collectors.joining(",", "redlock://", ""));
            RedlockLocks.initialise(uri, Map.of());
            store = uri + "?lease=4s";
            signalStore = signal -> servers.subList(0, 2).forEach(server -> server.signal(signal));
            crashStore = servers.get(0)::kill;
        }
    }

    private String server(String... options) {
        return url(start(Bookings.class, store, options), "bookings");
    }

    private static String reply(String url) {
        return postWhile(RETRY, url);
    }

    @Test
    void theWorkOfAKilledServerIsDoneOnceByAnother() throws Exception {
        String other = server();
        ServerProcess seller = start(Bookings.class, store, "--work", "10m");
        assertThat(reply(url(seller, "bookings") + "/reserve/1/ride/ann")).isEqualTo("reserved");
        send("POST", url(seller, "bookings") + "/complete/1/ride/ann");
        awaitOutput(seller, "booking order 1");
        seller.kill();

        assertThat(reply(other + "/reserve/2/ride/bob")).isEqualTo("409 taken");
        assertThat(reply(other + "/complete/1/ride/ann")).isEqualTo("completed");
        assertThat(reply(other + "/complete/1/ride/ann")).isEqualTo("completed");

        ServerProcess receiver = start(Bookings.class, store, "--work", "10m");
        send("POST", url(receiver, "bookings") + "/events/1");
        awaitOutput(receiver, "booking event 1");
        receiver.kill();

        assertThat(reply(other + "/events/1")).isEqualTo("handled");
        assertThat(reply(other + "/events/1")).isEqualTo("duplicate");
        assertThat(column(LEDGER)).containsExactly("order 1", "event 1");
    }

    @Test
    void aPausedServerCannotRepeatAnEventOrSellAgain() throws Exception {
        ServerProcess paused = start(Bookings.class, store);
        String slow = url(paused, "bookings");
        String other = server();
        assertThat(reply(slow + "/reserve/1/seat")).isEqualTo("reserved");

        List<CompletableFuture<String>> late;
        // The server gets its locks, and then waits for the database.
        try (LockClient observer = LockClient.connect(store);
                Connection blocker = DriverManager.getConnection("jdbc:sqlite:" + databaseFile())) {
            Database.query(blocker, "BEGIN EXCLUSIVE");
            late = List.of(send("POST", slow + "/complete/1/seat"), send("POST", slow + "/events/1"));
            await().atMost(PATIENCE)
                    .until(() -> observer.holder("seat").isPresent()
                            && observer.holder("event/1").isPresent());
            paused.signal("STOP");
        }

        assertThat(reply(other + "/cancel/1/seat")).isEqualTo("cancelled");
        assertThat(reply(other + "/reserve/2/seat")).isEqualTo("reserved");
        assertThat(reply(other + "/events/1")).isEqualTo("handled");
        paused.signal("CONT");

        assertThat(late).extracting(CompletableFuture::join).containsOnly(RETRY);
        assertThat(reply(slow + "/complete/1/seat")).isEqualTo("409 ended");
        assertThat(reply(slow + "/events/1")).isEqualTo("duplicate");
        assertThat(reply(slow + "/complete/2/seat")).isEqualTo("completed");
        assertThat(column(LEDGER)).containsExactly("event 1", "order 2");
    }

    @Test
    void rowsOutlastAPauseAndACrashOfTheStoreAndStillExpire() throws Exception {
        String server = server();
        String hasty = server("--hold", "1s");
        assertThat(postAtOnce(RETRY, server + "/events/1", hasty + "/events/1", server + "/events/1"))
                .containsExactlyInAnyOrder("handled", "duplicate", "duplicate");
        assertThat(reply(server + "/reserve/1/ride/ann")).isEqualTo("reserved");
        assertThat(reply(hasty + "/reserve/2/seat")).isEqualTo("reserved");

        signalStore.accept("STOP");
        assertThat(post(server + "/complete/1/ride/ann")).isEqualTo(RETRY);
        signalStore.accept("CONT");
        assertThat(reply(hasty + "/reserve/3/ride/bob")).isEqualTo("409 taken");
        crashStore.run();

        assertThat(reply(hasty + "/complete/1/ride/ann")).isEqualTo("completed");
        assertThat(reply(server + "/complete/2/seat")).isEqualTo("409 ended");
        assertThat(postAtOnce(RETRY, server + "/reserve/4/seat/bob", server + "/reserve/5/bob/seat"))
                .containsExactlyInAnyOrder("reserved", "409 taken");
        assertThat(reply(server + "/events/1")).isEqualTo("duplicate");
        assertThat(column(LEDGER)).containsExactly("event 1", "order 1");
    }
}
