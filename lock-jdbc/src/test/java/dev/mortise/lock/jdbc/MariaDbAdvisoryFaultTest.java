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
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Runs the advisory fault tests on MariaDB, and tests calls that fail after they have had an effect in the server. */
@Thorough
class MariaDbAdvisoryFaultTest extends AdvisoryFaultSuite {
    private static final List<String> CLIENTS = List.of("one", "two", "three");

    /** A leaked key or claim stays for at least half of its lease, so only a long lease reveals the leak. */
    private static final Duration LONG = Duration.ofMinutes(1);

    /** How late the server may be in ending the session of a closed connection. */
    private static final Duration LAG = Duration.ofSeconds(3);

    @AutoClose
    private static MariaDbServer server;

    @BeforeAll
    static void start() {
        server = new MariaDbServer();
    }

    @Override
    AdvisoryFixture fixture() {
        return new MariaDbFixture(server);
    }

    private void awaitNoKeys(AdvisoryFixture fixture) {
        Stopwatch watch = Stopwatch.start();
        await().pollInterval(Duration.ofMillis(10))
                .until(() -> CLIENTS.stream()
                        .allMatch(client -> fixture.sessions(client, true).isEmpty()));
        watch.assertWithin(LAG);
    }

    /** Kills statements and sessions at random. No advisory lock is left afterwards. */
    @Test
    void randomCancellationsLeaveNoKey() throws Exception {
        ExecutorService threads = Executors.newCachedThreadPool();
        try (AdvisoryFixture fixture = fixture()) {
            List<LockBackend> clients = new ArrayList<>();
            for (String client : CLIENTS) {
                // A killed request may get no complete response, and then takes the whole call timeout.
                clients.add(fixture.shortTimeoutClient(client));
            }
            AtomicBoolean over = new AtomicBoolean();
            AtomicInteger killed = new AtomicInteger();
            Future<?> kills = threads.submit(() -> kill(over, killed));
            try (Load load = new Load(
                    fixture.holds, clients, List.of("a", "b", "c"), LONG, AdvisoryFixture.SHORT_TIMEOUT, true)) {
                load.awaitService(Duration.ofSeconds(30));
                await().atMost(Duration.ofSeconds(60)).until(() -> killed.get() > TestStore.times(15, 100));
                load.awaitService(Duration.ofSeconds(30));
                over.set(true);
                kills.get(20, TimeUnit.SECONDS);
                load.awaitService(Duration.ofSeconds(30));
            }
            awaitNoKeys(fixture);
            fixture.assertSafeHistory();
        } finally {
            threads.shutdownNow();
        }
    }

    /** Kills the clients' running statements at random, and sometimes their sessions. */
    private static Void kill(AtomicBoolean over, AtomicInteger killed) throws Exception {
        Random random = new Random(3);
        try (Connection connection = server.connect();
                Statement statement = connection.createStatement()) {
            while (!over.get()) {
                List<Integer> busy = new ArrayList<>();
                try (ResultSet rows = statement.executeQuery("SELECT ID FROM information_schema.PROCESSLIST"
                        + " WHERE COMMAND <> 'Sleep' AND USER IN ('one', 'two', 'three')")) {
                    while (rows.next()) {
                        busy.add(rows.getInt(1));
                    }
                }
                for (int id : busy) {
                    // The handler ignores error 1094, for a session that has already ended.
                    statement.execute("BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR 1094 BEGIN END; KILL "
                            + (random.nextInt(20) == 0 ? "CONNECTION " : "QUERY ") + id + "; END");
                    killed.incrementAndGet();
                }
                TimeUnit.MICROSECONDS.sleep(random.nextInt(6000));
            }
        }
        return null;
    }

    /**
     * Another transaction locks the row, so an acquire gets only the advisory lock. The acquire fails, and the advisory
     * lock is freed while the row is still locked. The same client can acquire afterwards.
     */
    @Test
    void lockedRowFailsTheAcquireAndFreesTheKey() throws Exception {
        try (AdvisoryFixture fixture = fixture()) {
            LockBackend client = fixture.shortTimeoutClient("one");
            Hold before = fixture.holds.sure(client, "n", LONG);
            assertThat(fixture.holds.release(client, before)).isTrue();
            Claim claim = Holds.claim("n", LONG);
            try (Connection outsider = fixture.store().sql();
                    Statement statement = outsider.createStatement()) {
                outsider.setAutoCommit(false);
                statement
                        .executeQuery("SELECT * FROM mortise_lock WHERE name = 'n' FOR UPDATE")
                        .close();
                assertThatThrownBy(() -> client.acquire(claim, Duration.ZERO)).isInstanceOf(LockStoreException.class);
                awaitNoKeys(fixture);
                outsider.rollback();
            }
            assertThat(client.release(claim)).isFalse();
            Hold after = fixture.holds.sure(client, "n", LONG);
            assertThat(after.token).isGreaterThan(before.token);
            assertThat(fixture.holds.release(client, after)).isTrue();
            awaitNoKeys(fixture);
            fixture.assertSafeHistory();
        }
    }
}
