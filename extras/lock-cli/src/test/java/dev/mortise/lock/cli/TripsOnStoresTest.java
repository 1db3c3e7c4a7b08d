package dev.mortise.lock.cli;

import static java.time.Duration.ZERO;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Permits;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.jdbc.PostgresServer;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.tck.TcpProxy;
import dev.mortise.lock.zookeeper.ZooKeeperServer;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.AfterParameterizedClassInvocation;
import org.junit.jupiter.params.BeforeParameterizedClassInvocation;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.ValueSource;

/** The sequential round trips of large recipes on real stores. */
@Thorough
@ParameterizedClass
@ValueSource(strings = {"redis", "postgresql", "postgresql-table", "zookeeper"})
class TripsOnStoresTest {
    private static AutoCloseable server = () -> {};
    private static int port;
    private static String uri = "";

    @Parameter
    String kind;

    private final DistantLink link = new DistantLink(port);
    private final LockClient rival = connect(port, "10s");
    private final LockClient locks = connect(link.port(), "10s");

    TripsOnStoresTest() throws IOException {}

    @BeforeParameterizedClassInvocation
    static void start(String kind) {
        switch (kind) {
            case "redis" -> {
                RedisServer redis = new RedisServer();
                use(redis, redis.port(), "redis://127.0.0.1:%d");
            }
            case "zookeeper" -> {
                ZooKeeperServer zooKeeper = new ZooKeeperServer();
                use(zooKeeper, zooKeeper.port(), "zookeeper://127.0.0.1:%d");
            }
            default -> {
                PostgresServer postgres = new PostgresServer();
                String strategy = kind.endsWith("table") ? "table" : "advisory";
                use(
                        postgres,
                        postgres.port(),
                        "jdbc:postgresql://127.0.0.1:%d/postgres?user=test&strategy=" + strategy);
            }
        }
    }

    private static void use(AutoCloseable started, int itsPort, String itsUri) {
        server = started;
        port = itsPort;
        uri = itsUri;
    }

    @AfterParameterizedClassInvocation(injectArguments = false)
    static void stop() throws Exception {
        server.close();
    }

    /** The lease is too long for a renewal to count. */
    private static LockClient connect(int port, String callTimeout) {
        return LockClient.connect(uri.formatted(port), Map.of("lease", "5m", "call-timeout", callTimeout));
    }

    @AfterEach
    void close() throws IOException {
        locks.close();
        rival.close();
        link.close();
    }

    /** The fewest of three calls, because the first opens connections, and a busy machine can split a batch. */
    private int trips(Callable<?> call, Object expected) throws Exception {
        link.delay = Duration.ofMillis(30);
        List<Integer> trips = new ArrayList<>();
        for (int i = 0; i < 3; i++) {
            int before = link.trips();
            assertThat(call.call()).isEqualTo(expected);
            trips.add(link.trips() - before);
        }
        link.delay = ZERO;
        return Collections.min(trips);
    }

    @Test
    void aTryOfAFullSemaphoreTakesAtMostEightTrips() throws Exception {
        Permits permits = locks.permits("full", 32);
        var all = rival.permits("full", 32).tryAcquire(32, ZERO).orElseThrow();
        assertThat(trips(permits::tryAcquire, Optional.empty())).isBetween(3, 8);
        try (Lease _ = rival.lock("full#wait").acquire()) {
            assertThat(trips(permits::tryAcquire, Optional.empty()))
                    .as("with a waiter")
                    .isBetween(2, 8);
        }
        all.get("full#permit-7").close();
        assertThat(permits.tryAcquire().map(Lease::name)).hasValue("full#permit-7");
    }

    @Test
    void aSetOf32NamesTakesAtMost44Trips() throws Exception {
        List<String> names = IntStream.range(0, 32).mapToObj(i -> "set-" + i).toList();
        assertThat(trips(() -> locks.all(names).tryRun(_ -> {}), true)).isBetween(33, 44);
        assertThat(rival.holders("set-", 100)).isEmpty();
    }

    /** With the default call timeout. */
    @Test
    void fiveHundredLookupsAtOnceAllReturn() throws Exception {
        try (Lease held = rival.lock("lookup-0").acquire();
                LockClient distant = LockClient.connect(uri.formatted(link.port()));
                ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            link.delay = Duration.ofMillis(8);
            int before = link.trips();
            List<Future<Optional<Holder>>> lookups = threads.invokeAll(IntStream.range(0, 500)
                    .<Callable<Optional<Holder>>>mapToObj(i -> () -> distant.holder("lookup-" + i))
                    .toList());
            for (int i = 0; i < 500; i++) {
                assertThat(lookups.get(i).get().isPresent()).isEqualTo(i == 0);
            }
            assertThat(link.trips() - before).isLessThan(100);
            link.delay = ZERO;
        }
    }

    @Test
    void aWriteLockIsFreeAfterAReleaseInAnOutage() throws Exception {
        try (TcpProxy proxy = new TcpProxy(port);
                LockClient cutOff = connect(proxy.port(), "1s")) {
            Lease write = cutOff.shared("cut").tryAcquireWrite(ZERO).orElseThrow();
            proxy.refuse(true);
            proxy.cut();
            write.close();
            proxy.heal();
            // A transient error is allowed while the client reconnects, but no refusal.
            Optional<Lease> again = await().pollDelay(ZERO)
                    .ignoreExceptionsMatching(e -> e instanceof LockStoreException known && known.isTransient())
                    .until(() -> cutOff.shared("cut").tryAcquireWrite(ZERO), _ -> true);
            assertThat(again).hasValueSatisfying(Lease::close);
        }
    }
}
