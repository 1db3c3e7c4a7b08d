package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;

import com.mongodb.client.MongoCollection;
import com.mongodb.client.model.Filters;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.etcd.EtcdServer;
import dev.mortise.lock.jdbc.PostgresServer;
import dev.mortise.lock.mongodb.MongoServer;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.tck.TcpProxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.LongSupplier;
import org.bson.Document;
import org.junit.jupiter.api.Test;

/** What a plain {@code mortise run} asks of its store, although it looks for 33 locks of a shared lock with its name. */
@Thorough
class RunCostTest extends CommandTest {
    /** Long enough for a busy machine to send all the requests that do not wait for each other. */
    private static final Duration ROUND_TRIP = Duration.ofMillis(400);

    @Test
    void atMostEightRoundTripsPrecedeTheCommandOnRedis() throws Exception {
        try (RedisServer server = new RedisServer()) {
            assertThat(roundTrips("redis://127.0.0.1:%d", server.port())).isBetween(1L, 8L);
        }
    }

    /** A connection for each read would need no more round trips. The delay makes the reads overlap. */
    @Test
    void theReadsShareAFewConnectionsOnRedis() throws Exception {
        try (RedisServer server = new RedisServer();
                TcpProxy proxy = new TcpProxy(server.port())) {
            proxy.delayReplies(ROUND_TRIP);
            ends(0, "run", "job", "-s", "redis://127.0.0.1:" + server.port(), "--", "true");
            LongSupplier connections = () -> Long.parseLong(server.info("stats").get("total_connections_received"));
            assertThat(beforeTheCommand("redis://127.0.0.1:" + proxy.port(), connections))
                    .isBetween(1L, 8L);
        }
    }

    /** The server counts, because a proxy cannot tell requests from the pings and acknowledgements of HTTP/2. */
    @Test
    void atMostEightRequestsPrecedeTheCommandOnEtcd() throws Exception {
        try (EtcdServer server = new EtcdServer()) {
            long requests = beforeTheCommand(
                    "etcd://127.0.0.1:" + server.port(), () -> (long) server.metric("grpc_server_msg_received_total"));
            assertThat(requests + 1).as("the requests and HTTP/2's handshake").isBetween(2L, 8L);
        }
    }

    @Test
    void atMostTwentyTwoRoundTripsPrecedeTheCommandOnPostgres() throws Exception {
        try (PostgresServer server = new PostgresServer()) {
            assertThat(roundTrips("jdbc:postgresql://127.0.0.1:%d/postgres?user=test", server.port()))
                    .isBetween(1L, 22L);
        }
    }

    @Test
    void aNameThatIsOnlyReadGetsNoDocumentOnMongoDb() throws Exception {
        try (MongoServer server = MongoServer.primary()) {
            ends(0, "run", "job", "-s", server.uri(), "--", "true");

            MongoCollection<Document> locks =
                    server.admin().getDatabase("mortise").getCollection("mortise_locks");
            assertThat(locks.distinct("_id", Filters.regex("_id", "job"), String.class))
                    .containsExactly("job");
        }
    }

    private long roundTrips(String uri, int port) throws Exception {
        // The first run on a store also creates its tables or loads its scripts.
        ends(0, "run", "job", "-s", uri.formatted(port), "--", "true");
        List<Long> requests = new CopyOnWriteArrayList<>();
        try (TcpProxy proxy = new TcpProxy(port)) {
            proxy.delayReplies(ROUND_TRIP);
            // This only observes the requests.
            proxy.loseReplyTo(request -> {
                requests.add(System.nanoTime());
                return false;
            });
            return beforeTheCommand(uri.formatted(proxy.port()), () -> longestChain(requests));
        }
    }

    /** A request can have waited for the response to another only if it is at least one round trip later. */
    private static long longestChain(List<Long> requests) {
        long length = 0;
        long last = 0;
        for (long sent : requests) {
            if (length == 0 || sent - last >= ROUND_TRIP.toNanos()) {
                length++;
                last = sent;
            }
        }
        return length;
    }

    /** Returns how much the counter has grown when the command runs. The lease is too long for a renewal to count. */
    private long beforeTheCommand(String store, LongSupplier counter) throws Exception {
        Path go = folder.resolve("go");
        long before = counter.getAsLong();
        ProcessBuilder builder = Mortise.builder(
                processes, folder, "run", "job", "-s", store, "-o", "lease=5m", "-o", "call-timeout=20s");
        builder.command()
                .addAll(List.of("--", "sh", "-c", "echo in; until [ -e \"$0\" ]; do sleep 0.05; done", go.toString()));
        Mortise run = Mortise.start(folder, builder);
        run.awaitOut("in");
        long count = counter.getAsLong() - before;
        Files.createFile(go);
        assertThat(run.exit()).as(run::err).isZero();
        return count;
    }
}
