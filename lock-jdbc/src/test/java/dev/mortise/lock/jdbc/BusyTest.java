package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.acquire;
import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Another connection keeps a write transaction open in the SQLite file. Every call ends in time and reports the right
 * outcome.
 */
@Thorough
class BusyTest extends StoreSuite<SqliteStore> {
    private static final Duration SHORT = Duration.ofMillis(300);
    private static final Duration LONG = Duration.ofSeconds(20);

    private Connection outsider;

    @BeforeEach
    void open(@TempDir Path folder) throws SQLException {
        store = new SqliteStore(folder);
        store.client();
        outsider = store.sql();
    }

    private void begin(String kind) throws SQLException {
        try (Statement statement = outsider.createStatement()) {
            statement.execute("BEGIN " + kind);
        }
    }

    private long commit() throws SQLException {
        long before = System.nanoTime();
        try (Statement statement = outsider.createStatement()) {
            statement.execute("COMMIT");
        }
        return before;
    }

    /** SQLite reports a busy file at once, so the client tries for the whole limit and no longer. */
    private static LockStoreException assertTimesOutAfter(Duration limit, Callable<?> call) {
        Stopwatch watch = Stopwatch.start();
        LockStoreException failure = BlockedCalls.assertTimesOut(limit, call);
        assertThat(watch.elapsed()).isGreaterThanOrEqualTo(limit);
        return failure;
    }

    /** Runs the call while another connection holds the write lock, and commits after the call has waited briefly. */
    private <T> T whileLocked(String kind, Callable<T> call) throws Exception {
        begin(kind);
        Future<T> future = threads.submit(call);
        long start = System.nanoTime();
        await().pollInterval(Duration.ofMillis(10)).until(() -> System.nanoTime() - start > SHORT.toNanos());
        assertThat(future).isNotDone();
        commit();
        return future.get(10, TimeUnit.SECONDS);
    }

    /** If the file is busy for less than the call timeout, each call waits and then succeeds. */
    @ParameterizedTest
    @ValueSource(strings = {"IMMEDIATE", "EXCLUSIVE"})
    void callsWaitOutABriefLock(String kind) throws Exception {
        LockBackend client = store.client(LONG);
        long begun = System.nanoTime();
        Grant grant = whileLocked(kind, () -> granted(client, claim("n")));
        // The lease counts from the successful attempt, not from the first refused one.
        assertThat(grant.since() - begun).isGreaterThanOrEqualTo(SHORT.toNanos());
        long before = System.nanoTime();
        Grant renewed =
                whileLocked(kind, () -> client.renew(List.of(grant)).live().get(0));
        assertThat(renewed.since() - before).isGreaterThanOrEqualTo(SHORT.toNanos());
        Grant heir = whileLocked(kind, () -> client.adopt(renewed, claim("n")).orElseThrow());
        assertThat(whileLocked(kind, () -> client.release(heir.claim()))).isTrue();
    }

    /**
     * If the file is busy for longer than the call timeout, each call fails in time and correctly reports no effect.
     */
    @ParameterizedTest
    @ValueSource(strings = {"IMMEDIATE", "EXCLUSIVE"})
    void callsTimeOutWithoutEffect(String kind) throws Exception {
        LockBackend client = store.client(SHORT);
        Grant grant = granted(client, claim("held"));
        Claim claim = claim("n");
        begin(kind);
        for (Callable<?> call : List.<Callable<?>>of(
                () -> client.acquire(claim, Duration.ZERO),
                () -> client.renew(List.of(grant)),
                () -> client.release(grant.claim()),
                () -> client.adopt(grant, claim("held")))) {
            assertThat(assertTimesOutAfter(SHORT, call)).hasMessageContaining("write transaction open");
        }
        // Readers do not wait for writers.
        assertThat(client.holder("held")).isPresent();
        commit();
        assertThat(client.holder("n")).isEmpty();
        assertThat(client.renew(List.of(grant)).live()).hasSize(1);
    }

    /** An acquire waits for the write lock for one call timeout, whatever its patience. The engine retries it. */
    @Test
    void patience() throws Exception {
        LockBackend client = store.client(SHORT);
        begin("IMMEDIATE");
        assertTimesOutAfter(SHORT, () -> client.acquire(claim("n"), Duration.ofSeconds(30)));
        commit();
    }

    /** A poll of a held lock does not wait for writers: it only reads. */
    @Test
    void pollsDoNotWaitForWriters() throws Exception {
        LockBackend client = store.client();
        granted(client, claim("n"));
        assertThat(acquire(client, claim("n"))).isEmpty();
        begin("EXCLUSIVE");
        for (int i = 0; i < 10; i++) {
            assertThat(acquire(client, claim("n"))).isEmpty();
        }
        commit();
    }

    /** An acquire that waits for the write lock does not occupy the connection, so the client's other calls proceed. */
    @Test
    void waitingAcquireBlocksNoOtherCall() throws Exception {
        LockBackend client = store.client(LONG);
        granted(client, claim("held"));
        begin("IMMEDIATE");
        Future<Attempt> waiting = threads.submit(() -> client.acquire(claim("n"), Duration.ofDays(1000)));
        for (int i = 0; i < 20; i++) {
            assertThat(client.holder("held")).isPresent();
        }
        assertThat(waiting).isNotDone();
        commit();
        assertThat(waiting.get(10, TimeUnit.SECONDS).grant()).isPresent();
    }

    /** Closing the client ends a waiting call, whatever its patience. */
    @Test
    void closeEndsWaits() throws Exception {
        LockBackend client = store.client(LONG);
        begin("IMMEDIATE");
        Future<Attempt> waiting = threads.submit(() -> client.acquire(claim("n"), Duration.ofSeconds(Long.MAX_VALUE)));
        long start = System.nanoTime();
        await().pollInterval(Duration.ofMillis(5)).until(() -> System.nanoTime() - start > 50_000_000);
        client.close();
        assertThatThrownBy(() -> waiting.get(15, TimeUnit.SECONDS))
                .hasCauseInstanceOf(LockStoreException.class)
                .hasMessageContaining("closed");
        commit();
    }

    /**
     * While a statement hangs on the disk, other calls and close still end in time. The connection closes when the
     * statement returns.
     */
    @Test
    void hangingDisk() throws Exception {
        CountDownLatch hangs = new CountDownLatch(1);
        CountDownLatch over = new CountDownLatch(1);
        AtomicReference<Connection> used = new AtomicReference<>();
        LockBackend client = store.client(SHORT, connection -> {
            used.set(connection);
            return TestStore.observed(connection, sql -> {
                if (sql.startsWith("INSERT")) {
                    hangs.countDown();
                    try {
                        over.await();
                    } catch (InterruptedException e) {
                        throw new SQLException(e);
                    }
                }
            });
        });
        Claim claim = claim("n");
        Future<Attempt> hanging = threads.submit(() -> client.acquire(claim, Duration.ZERO));
        hangs.await();
        for (Callable<?> call : List.<Callable<?>>of(
                () -> client.release(claim), () -> client.acquire(claim("m"), Duration.ZERO), () -> {
                    client.close();
                    return client.holder("n");
                })) {
            assertTimesOutAfter(SHORT, call);
        }
        over.countDown();
        assertThat(hanging.get(10, TimeUnit.SECONDS).grant()).isPresent();
        await().until(() -> used.get().isClosed());
    }

    /** An interrupt ends an acquire's wait, and leaves no claim behind. */
    @Test
    void interruptEndsTheWait() throws Exception {
        LockBackend client = store.client(LONG);
        begin("IMMEDIATE");
        Claim claim = claim("n");
        CompletableFuture<Throwable> end = new CompletableFuture<>();
        Thread thread = BlockedCalls.acquireOnThread(client, claim, end);
        await().until(() -> thread.getState() == Thread.State.TIMED_WAITING);
        thread.interrupt();
        assertThat(end.get(15, TimeUnit.SECONDS)).isInstanceOf(InterruptedException.class);
        commit();
        assertThat(client.release(claim)).isFalse();
        granted(client, claim("n"));
    }

    /**
     * Interrupts 200 acquires at random moments under contention. After the caller's release, a new claim always
     * succeeds.
     */
    @Test
    void interruptedAtAnyMoment() throws Exception {
        LockBackend client = store.client(LONG);
        Random random = new Random(2);
        AtomicInteger granted = new AtomicInteger();
        AtomicInteger interrupted = new AtomicInteger();
        Future<?> noise = threads.submit(() -> {
            LockBackend other = store.client(LONG);
            while (!Thread.currentThread().isInterrupted()) {
                Claim claim = claim("noise");
                granted(other, claim);
                other.release(claim);
                LockSupport.parkNanos(500_000);
            }
            return null;
        });
        for (int i = 0; i < 200; i++) {
            Claim claim = claim("n");
            Thread thread = new Thread(() -> {
                try {
                    granted.addAndGet((int) client.acquire(claim, Duration.ofSeconds(5)).grant().stream()
                            .count());
                } catch (InterruptedException e) {
                    interrupted.incrementAndGet();
                }
            });
            thread.start();
            long until = System.nanoTime() + random.nextLong(3_000_000);
            while (System.nanoTime() < until) {
                Thread.onSpinWait();
            }
            thread.interrupt();
            thread.join();
            client.release(claim);
            Claim fresh = claim("n");
            granted(client, fresh);
            assertThat(client.release(fresh)).isTrue();
        }
        assertThat(granted.get() + interrupted.get()).isEqualTo(200);
        assertThat(granted.get()).isPositive();
        assertThat(interrupted.get()).isPositive();
        noise.cancel(true);
    }

    /** The application's deferred transactions, which read and then write, make no lock call fail. */
    @Test
    void deferredTransactionsOfOthers() throws Exception {
        store.change("CREATE TABLE account (id INTEGER PRIMARY KEY, cents INTEGER)");
        store.change("INSERT INTO account VALUES (1, 0)");
        Future<Integer> user = threads.submit(() -> {
            int done = 0;
            try (Connection connection = store.sql();
                    Statement statement = connection.createStatement()) {
                connection.setAutoCommit(false);
                while (!Thread.currentThread().isInterrupted()) {
                    try {
                        statement.executeQuery("SELECT cents FROM account").close();
                        statement.executeUpdate("UPDATE account SET cents = cents + 1");
                        connection.commit();
                        done++;
                        LockSupport.parkNanos(200_000);
                    } catch (SQLException e) {
                        connection.rollback();
                    }
                }
            }
            return done;
        });
        LockBackend client = store.client(LONG);
        for (int i = 0; i < 150; i++) {
            Grant grant = granted(client, claim("n"));
            assertThat(client.renew(List.of(grant)).live()).hasSize(1);
            assertThat(client.release(grant.claim())).isTrue();
        }
        user.cancel(true);
    }

    /** A lock call is independent of the caller's open or rolled back transaction. */
    @Test
    void transactionsOfTheCaller() throws Exception {
        LockBackend client = store.client();
        outsider.setAutoCommit(false);
        try (Statement statement = outsider.createStatement()) {
            statement.executeQuery("SELECT count(*) FROM mortise_lock").close();
        }
        Grant grant = granted(client, claim("n"));
        assertThat(acquire(store.client(), claim("n"))).isEmpty();
        outsider.rollback();
        assertThat(client.renew(List.of(grant)).live()).hasSize(1);
        assertThat(outsider.getAutoCommit()).isFalse();
    }
}
