package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.Load;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.TcpProxy;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests strategy {@code advisory} behind PgBouncer. It is refused unless each connection keeps its server session. */
@Thorough
class PgBouncerTest {
    private static final Duration LEASE = Duration.ofMillis(1500);

    @AutoClose
    private static PostgresServer server;

    private final ExecutorService threads = Executors.newCachedThreadPool();

    @AutoClose
    private PostgresFixture fixture;

    @BeforeAll
    static void start() {
        server = new PostgresServer();
    }

    @BeforeEach
    void open() {
        fixture = new PostgresFixture(server);
        // The first client creates the table.
        fixture.client("first").close();
    }

    @AfterEach
    void judge() {
        threads.shutdownNow();
        fixture.assertSafeHistory();
    }

    private LockBackend through(PgBouncer bouncer, String client) {
        return fixture.open(fixture.url(bouncer.port(), client), Duration.ofSeconds(3));
    }

    /**
     * Transaction and statement pooling are refused at connect, even if every request happens to get the same server
     * session.
     */
    @ParameterizedTest
    @ValueSource(strings = {"transaction", "statement"})
    void transactionsArePooled(String mode) throws Exception {
        try (PgBouncer bouncer = new PgBouncer(
                server, "pool_mode = " + mode, "ignore_startup_parameters = extra_float_digits,options")) {
            for (int i = 0; i < 3; i++) {
                assertThatThrownBy(() -> through(bouncer, "pooled"))
                        .isInstanceOfSatisfying(
                                LockStoreException.class,
                                e -> assertThat(e.mayHaveTakenEffect()).isFalse())
                        .hasMessageContaining("proxy")
                        .hasMessageContaining("pool_mode=session")
                        .hasMessageContaining("strategy=table");
            }
            assertThat(fixture.advisoryLocks()).isZero();
            // Strategy table needs no session state.
            LockBackend table = fixture.open(
                    fixture.url(bouncer.port(), "table") + "&prepareThreshold=0",
                    Map.of("strategy", "table", "schema", fixture.schema(), "user", "test"),
                    Duration.ofSeconds(3));
            Hold hold = fixture.holds.sure(table, "n", LEASE);
            assertThat(fixture.holds.renew(table, hold)).isTrue();
            assertThat(fixture.holds.release(table, hold)).isTrue();
        }
    }

    /**
     * Transaction pooling is also refused while other clients use the pool, so that sessions are assigned in any order.
     */
    @Test
    void aBusyPoolOfTransactions() throws Exception {
        try (PgBouncer bouncer = new PgBouncer(
                server,
                "pool_mode = transaction",
                "default_pool_size = 5",
                "ignore_startup_parameters = extra_float_digits,options")) {
            List<Future<?>> others = new java.util.ArrayList<>();
            java.util.concurrent.atomic.AtomicBoolean over = new java.util.concurrent.atomic.AtomicBoolean();
            for (int t = 0; t < 4; t++) {
                others.add(threads.submit(() -> {
                    try (java.sql.Connection connection = java.sql.DriverManager.getConnection(
                                    fixture.url(bouncer.port(), "app") + "&user=test&prepareThreshold=0");
                            java.sql.Statement statement = connection.createStatement()) {
                        while (!over.get()) {
                            statement.execute("SELECT pg_sleep(random() / 500)");
                        }
                    }
                    return null;
                }));
            }
            try {
                for (int i = 0; i < 10; i++) {
                    assertThatThrownBy(() -> through(bouncer, "pooled"))
                            .isInstanceOf(LockStoreException.class)
                            .hasMessageContaining("proxy");
                }
            } finally {
                over.set(true);
            }
            for (Future<?> each : others) {
                each.get(20, TimeUnit.SECONDS);
            }
            assertThat(fixture.advisoryLocks()).isZero();
        }
    }

    /** Session pooling works, whether or not PgBouncer resets a session before reusing it. */
    @ParameterizedTest
    @ValueSource(strings = {"server_reset_query = DISCARD ALL", "server_reset_query ="})
    void sessionsArePooled(String reset) throws Exception {
        try (PgBouncer bouncer = new PgBouncer(
                server,
                "pool_mode = session",
                "default_pool_size = 12",
                reset,
                "ignore_startup_parameters = extra_float_digits,options")) {
            LockBackend one = PostgresFixture.openWithRetry(() -> through(bouncer, "one"));
            LockBackend two = PostgresFixture.openWithRetry(() -> through(bouncer, "two"));
            LockBackend direct = fixture.client("direct");
            Hold first = fixture.holds.sure(one, "n", LEASE);
            assertThat(fixture.holds.take(two, "n", LEASE)).isEmpty();
            assertThat(fixture.holds.take(direct, "n", LEASE)).isEmpty();
            assertThat(fixture.holds.renew(one, first)).isTrue();
            // The second client waits in the server's queue.
            Future<Attempt> waiting =
                    threads.submit(() -> two.acquire(Holds.claim("n", LEASE), Duration.ofSeconds(20)));
            assertThat(fixture.holds.release(one, first)).isTrue();
            Attempt attempt = waiting.get(20, TimeUnit.SECONDS);
            assertThat(attempt.grant()).isPresent();
            assertThat(attempt.grant().orElseThrow().token()).isGreaterThan(first.token);
            assertThat(two.release(attempt.grant().orElseThrow().claim())).isTrue();
            // A holder closes without releasing. Its session returns to the pool, but must not keep the lock beyond the
            // lease.
            LockBackend three = PostgresFixture.openWithRetry(() -> through(bouncer, "three"));
            Hold left = fixture.holds.sure(three, "n", LEASE);
            three.close();
            Hold next = fixture.holds.sure(two, "n", LEASE);
            assertThat(next.token).isGreaterThan(left.token);
            assertThat(fixture.holds.release(two, next)).isTrue();
            // Exclusion holds while clients reuse each other's sessions.
            try (Load load = new Load(
                    fixture.holds,
                    List.of(one, two, direct),
                    List.of("a", "b"),
                    Duration.ofSeconds(2),
                    Duration.ofSeconds(3),
                    false)) {
                load.awaitService(Duration.ofSeconds(30));
                load.awaitService(Duration.ofSeconds(30));
            }
        }
        // At the latest, the server's idle timeout frees the remaining keys.
        await().until(() -> fixture.advisoryLocks() == 0);
    }

    /**
     * The holder is cut off from PgBouncer, which does not notice. The server still ends the idle session behind it.
     */
    @Test
    void aSilentHolderBehindASessionPool() throws Exception {
        try (PgBouncer bouncer = new PgBouncer(
                        server,
                        "pool_mode = session",
                        "default_pool_size = 12",
                        "server_reset_query =",
                        "ignore_startup_parameters = extra_float_digits,options");
                TcpProxy proxy = new TcpProxy(bouncer.port())) {
            LockBackend cut = fixture.open(fixture.url(proxy.port(), "cut"), Duration.ofSeconds(3));
            LockBackend direct = fixture.client("direct");
            Hold first = fixture.holds.sure(cut, "n", LEASE);
            proxy.requests(TcpProxy.Mode.HOLD);
            proxy.replies(TcpProxy.Mode.HOLD);
            Stopwatch gone = Stopwatch.start();
            await().pollInterval(Duration.ofMillis(10)).until(() -> fixture.advisoryLocks() == 0);
            // Unless the lease reaches the server as its idle timeout, the session stays for a minute or more.
            gone.assertWithin(LEASE.plusSeconds(1));
            Hold next = fixture.holds.sure(direct, "n", LEASE);
            assertThat(next.token).isGreaterThan(first.token);
        }
    }

    @Test
    void anUnmodifiedSessionPoolServes() throws Exception {
        try (PgBouncer bouncer = new PgBouncer(server, "pool_mode = session");
                LockBackend client = through(bouncer, "unmodified")) {
            Grant grant = TestStore.granted(client, TestStore.claim("unmodified"));
            assertThat(client.release(grant.claim())).isTrue();
        }
    }
}
