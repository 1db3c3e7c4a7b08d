package org.example.lock;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.zaxxer.hikari.HikariDataSource;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;

/** The TCK does not call {@code holder}, because the backend does not declare {@code outlivesClient}. */
class HolderTest {
    private static final Duration LEASE = Duration.ofMinutes(10);
    private static final int READ_THREADS = 4;

    @Test
    void theRemainingLeaseDoesNotDependOnTheHoldersTimeZone() throws Exception {
        try (H2Store store = H2Store.start();
                LockClient locks = LockClient.connect(store.uri().orElseThrow());
                Lease lease = locks.lock("report").withLease(LEASE).acquire()) {
            for (String offset : List.of("+09:00", "-05:00")) {
                // A client in that zone writes the same instant with its own offset.
                store.execute("UPDATE locks SET expires = expires AT TIME ZONE ?", offset);
                Duration left = locks.holder("report").orElseThrow().rest();
                assertTrue(left.compareTo(LEASE.dividedBy(2)) > 0 && left.compareTo(LEASE) <= 0, offset + ": " + left);
            }
        }
    }

    @Test
    void aRefusalReportsTheHoldersRemainingLease() throws Exception {
        HikariDataSource pool = new HikariDataSource();
        pool.setJdbcUrl("jdbc:h2:mem:refusals");
        pool.setConnectionInitSql(SqlBackend.CREATE_TABLE);
        Duration timeout = Duration.ofSeconds(10);
        try (SqlBackend backend =
                new SqlBackend(new Requests("sample", pool, timeout), BackendContext.of(System::nanoTime, timeout))) {
            backend.acquire(Claim.of("report", "holder", LEASE), Duration.ZERO);
            Duration left = backend.acquire(Claim.of("report", "rival", timeout), Duration.ZERO)
                    .rest()
                    .orElseThrow();
            assertTrue(left.compareTo(LEASE.dividedBy(2)) > 0 && left.compareTo(LEASE) <= 0, left.toString());
        }
    }

    @Test
    void readsThatOccupyAllTheirThreadsDoNotDelayARenewal() throws Exception {
        AtomicBoolean stalling = new AtomicBoolean();
        Semaphore stalled = new Semaphore(0);
        Semaphore resumed = new Semaphore(0);
        HikariDataSource pool = new HikariDataSource() {
            @Override
            public Connection getConnection() throws SQLException {
                if (stalling.get()) {
                    stalled.release();
                    resumed.acquireUninterruptibly();
                }
                return super.getConnection();
            }
        };
        pool.setJdbcUrl("jdbc:h2:mem:reads");
        pool.setConnectionInitSql(SqlBackend.CREATE_TABLE);
        Duration timeout = Duration.ofSeconds(10);
        try (SqlBackend backend =
                new SqlBackend(new Requests("sample", pool, timeout), BackendContext.of(System::nanoTime, timeout))) {
            Grant grant = backend.acquire(Claim.of("report", "owner", LEASE), Duration.ZERO)
                    .grant()
                    .orElseThrow();
            stalling.set(true);
            for (int i = 0; i < READ_THREADS; i++) {
                var unused =
                        CompletableFuture.runAsync(() -> backend.holder("report"), task -> new Thread(task).start());
            }
            assertTrue(stalled.tryAcquire(READ_THREADS, 1, TimeUnit.MINUTES));
            stalling.set(false);
            assertEquals(1, backend.renew(List.of(grant)).live().size());
        } finally {
            resumed.release(READ_THREADS);
        }
    }
}
