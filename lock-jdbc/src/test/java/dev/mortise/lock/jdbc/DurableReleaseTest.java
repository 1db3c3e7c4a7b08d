package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.Reservation;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A release that is the user's result survives a crash of PostgreSQL. */
@Thorough
class DurableReleaseTest {
    private static final Duration LONG = Duration.ofMinutes(10);

    @AutoClose
    private static PostgresServer server;

    @BeforeAll
    static void start() {
        server = new PostgresServer("wal_writer_delay=10s", "bgwriter_lru_maxpages=0");
    }

    @ParameterizedTest
    @CsvSource({"advisory", "table"})
    void aCancelledReservationStaysCancelled(String strategy) throws Exception {
        try (PostgresStore store = new PostgresStore(server, strategy);
                LockClient locks = LockClient.builder(store.client()).build()) {
            assertThat(locks.lock("seat").tryReserve(LONG).orElseThrow().cancel())
                    .isEqualTo(Reservation.Result.DONE);
            server.kill();
            server.start();
            assertThat(store.client().holder("seat")).isEmpty();
        }
    }

    /** Reservations, tickets and records all end by the release of an heir. Concurrent releases share a statement. */
    @ParameterizedTest
    @CsvSource({"advisory, 1", "table, 1", "table, 20"})
    void aReleasedHeirStaysReleased(String strategy, int names) throws Exception {
        ExecutorService threads = Executors.newCachedThreadPool();
        try (PostgresStore store = new PostgresStore(server, strategy)) {
            LockBackend client = store.client();
            List<Callable<Boolean>> releases = new ArrayList<>();
            for (int i = 0; i < names; i++) {
                Grant heir = client.adopt(granted(client, claim("n" + i)), claim("n" + i, LONG))
                        .orElseThrow();
                releases.add(() -> client.release(heir.claim()));
            }
            for (Future<Boolean> each : threads.invokeAll(releases)) {
                assertThat(each.get()).isTrue();
            }

            server.kill();
            server.start();

            assertThat(store.client().holders("", names)).isEmpty();
        } finally {
            threads.shutdownNow();
        }
    }
}
