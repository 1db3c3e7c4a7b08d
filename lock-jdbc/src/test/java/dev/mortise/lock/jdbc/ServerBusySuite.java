package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.BlockedCalls.acquireOnThread;
import static dev.mortise.lock.jdbc.BlockedCalls.assertTimesOut;
import static dev.mortise.lock.jdbc.TestStore.CALL_TIMEOUT;
import static dev.mortise.lock.jdbc.TestStore.acquire;
import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * Another transaction locks rows or the table, or an administrator ends sessions. Every call of strategy {@code table}
 * must end within its timeout, and report the right outcome.
 */
abstract class ServerBusySuite<S extends ServerStore> extends StoreSuite<S> {
    /** The call timeout of a client whose calls are expected to time out. */
    static final Duration SHORT = Duration.ofSeconds(2);

    /** A call timeout or lease that does not end during a test. */
    static final Duration LONG = Duration.ofMinutes(5);

    /** Longer than one statement waits for a row, so that the client has to send it again. */
    private static final Duration BLOCKED = Duration.ofMillis(1_200);

    Connection outsider;
    String user;

    /** The server's view that the message of a timeout must recommend. */
    private final String diagnosticView;

    ServerBusySuite(S store, String diagnosticView) {
        this.store = store;
        this.diagnosticView = diagnosticView;
    }

    /** Creates a user who may use the lock table, and whose password is the user name. */
    abstract String createUser();

    abstract void limitUserToOneConnection();

    abstract LockBackend clientOverDataSource(Duration callTimeout) throws SQLException;

    /** Counts the user's sessions. */
    abstract long sessions() throws SQLException;

    /** Counts the user's statements that are waiting for a lock. */
    abstract long waiting() throws SQLException;

    abstract void terminateSessions() throws SQLException;

    /** Waits until a statement of the user is waiting for a lock, and terminates its session. */
    abstract void terminateWaitingSession() throws SQLException;

    /** Returns one of the errors with which the server reports a conflict. */
    abstract SQLException conflict(Random random);

    boolean canConflict(String sql) {
        return true;
    }

    @BeforeEach
    void open() throws SQLException {
        store.client();
        outsider = store.sql();
        outsider.setTransactionIsolation(Connection.TRANSACTION_READ_COMMITTED);
        outsider.setAutoCommit(false);
        user = createUser();
    }

    /** Runs a call that must end while the rows are still locked, long before a call timeout of {@link #LONG}. */
    <T> T withoutWaiting(Callable<T> call) throws Exception {
        return threads.submit(call).get(1, TimeUnit.MINUTES);
    }

    void outsider(String sql) throws SQLException {
        try (Statement statement = outsider.createStatement()) {
            statement.execute(sql);
        }
    }

    void lock(String name) throws SQLException {
        outsider("SELECT * FROM mortise_lock WHERE name = '" + name + "' FOR UPDATE");
    }

    LockBackend client(Duration callTimeout) {
        return store.client(user, callTimeout);
    }

    /** Runs the call while the row is locked, and unlocks the row once the call has waited. */
    private <T> T whileLocked(String name, Callable<T> call) throws Exception {
        lock(name);
        long start = System.nanoTime();
        Future<T> future = threads.submit(call);
        await().until(() -> System.nanoTime() - start > BLOCKED.toNanos());
        assertThat(future).isNotDone();
        outsider.rollback();
        return future.get(20, TimeUnit.SECONDS);
    }

    /** If a row is locked for less than the call timeout, each call waits and then succeeds. */
    @Test
    void callsWaitOutABriefLock() throws Exception {
        LockBackend client = client(LONG);
        client.release(granted(client, claim("n")).claim());
        Grant grant = whileLocked("n", () -> granted(client, claim("n")));
        Grant heir = whileLocked("n", () -> client.adopt(grant, claim("n")).orElseThrow());
        assertThat(whileLocked("n", () -> client.release(heir.claim()))).isTrue();
    }

    /** The lease counts from the statement that succeeded, and not from an earlier one that gave up waiting. */
    @Test
    void sinceIsFromTheLastTry() throws Exception {
        AtomicLong tries = new AtomicLong();
        LockBackend client = store.client(
                BackendContext.of(tries::get, LONG),
                connection -> TestStore.observed(connection, sql -> tries.addAndGet(sql.contains("INSERT") ? 1 : 0)));
        client.release(granted(client, claim("n")).claim());
        lock("n");
        long before = tries.get();
        Future<Grant> acquired = threads.submit(() -> granted(client, claim("n")));
        await().until(() -> tries.get() >= before + 2);
        outsider.rollback();
        assertThat(acquired.get(20, TimeUnit.SECONDS).since()).isEqualTo(tries.get() - 1);
    }

    /** If a row stays locked, each call fails within the call timeout, and truly reports that it had no effect. */
    @Test
    void callsTimeOutWithoutEffect() throws Exception {
        LockBackend client = client(SHORT);
        Grant held = granted(client, claim("held", LONG));
        client.release(granted(client, claim("free")).claim());
        Claim claim = claim("free");
        lock("held");
        lock("free");
        for (Callable<?> call : List.<Callable<?>>of(
                () -> client.acquire(claim, Duration.ZERO),
                () -> client.release(held.claim()),
                () -> client.adopt(held, claim("held")))) {
            assertThat(assertTimesOut(SHORT, call)).hasMessageContaining(diagnosticView);
        }
        // Polls and holder only read, and no gap lock blocks a neighbouring name.
        assertThat(acquire(client, claim("held"))).isEmpty();
        assertThat(client.holder("held")).isPresent();
        granted(client, claim("frec"));
        granted(client, claim("hele"));
        await().until(() -> waiting() == 0);
        outsider.rollback();
        assertThat(client.holder("free")).isEmpty();
        assertThat(client.renew(List.of(held)).live()).hasSize(1);
    }

    /** A batch renewal does not wait for a locked row: it reports that grant as unknown, and decides the others. */
    @Test
    void renewalsSkipLockedRows() throws Exception {
        LockBackend client = client(LONG);
        List<Grant> grants = new ArrayList<>();
        for (int i = 0; i < 100; i++) {
            grants.add(granted(client, claim("n" + i, LONG)));
        }
        Grant released = grants.get(3);
        client.release(released.claim());
        Grant expired = grants.get(4);
        store.expire("n4");
        store.expire("n51");
        lock("n50");
        lock("n51");
        Renewal renewal = withoutWaiting(() -> client.renew(grants));
        assertThat(renewal.live()).hasSize(96).extracting(Grant::name).doesNotContain("n50", "n51", "n3", "n4");
        // The transaction that has locked n51 could be renewing it.
        assertThat(renewal.ended()).containsExactlyInAnyOrder(released, expired);
        Renewal single = withoutWaiting(() -> client.renew(List.of(grants.get(50))));
        assertThat(single.live()).isEmpty();
        assertThat(single.ended()).isEmpty();
        outsider.rollback();
        Renewal after = client.renew(List.of(grants.get(50), grants.get(51)));
        assertThat(after.live()).extracting(Grant::name).containsExactly("n50");
        assertThat(after.ended()).containsExactly(grants.get(51));
    }

    /** An interrupt or close ends the wait for a row, and leaves no claim or session. */
    @Test
    void interruptAndClose() throws Exception {
        LockBackend client = client(LONG);
        client.release(granted(client, claim("n")).claim());
        lock("n");
        CompletableFuture<Throwable> end = new CompletableFuture<>();
        Thread thread = acquireOnThread(client, claim("n"), end);
        await().until(() -> waiting() > 0);
        thread.interrupt();
        assertThat(end.get(10, TimeUnit.SECONDS)).isInstanceOf(InterruptedException.class);
        Future<Attempt> waiter = threads.submit(() -> client.acquire(claim("n"), Duration.ofDays(1000)));
        await().until(() -> waiting() > 0);
        client.close();
        assertThatThrownBy(() -> waiter.get(10, TimeUnit.SECONDS))
                .hasCauseInstanceOf(LockStoreException.class)
                .hasMessageContaining("closed");
        await().until(() -> waiting() == 0);
        outsider.rollback();
        assertThat(store.client().holder("n")).isEmpty();
        await().until(() -> sessions() == 0);
    }

    /** The server reads its clock after the wait for a row, so an adopt that waited past the lease gets nothing. */
    @Test
    void theClockIsReadUnderTheLock() throws Exception {
        LockBackend client = client(LONG);
        Grant grant = granted(client, claim("n", Duration.ofSeconds(1)));
        lock("n");
        Future<Boolean> adopted =
                threads.submit(() -> client.adopt(grant, claim("n")).isPresent());
        await().until(() -> waiting() > 0);
        await().until(() -> client.holder("n").isEmpty());
        outsider.rollback();
        assertThat(adopted.get(20, TimeUnit.SECONDS)).isFalse();

        client.release(grant.claim());
        lock("n");
        Future<Grant> acquired = threads.submit(() -> granted(client, claim("n")));
        await().until(() -> waiting() > 0);
        long released = store.number("SELECT " + store.now());
        outsider.rollback();
        acquired.get(20, TimeUnit.SECONDS);
        assertThat(store.number("SELECT until_ms - lease_ms - 1 FROM mortise_lock"))
                .isGreaterThanOrEqualTo(released);
    }

    /** An acquire whose session is terminated has an unknown outcome, and the client remains usable. */
    @Test
    void terminated() throws Exception {
        LockBackend client = client(LONG);
        client.release(granted(client, claim("n")).claim());
        lock("n");
        Claim claim = claim("n");
        Future<Attempt> acquiring = threads.submit(() -> client.acquire(claim, Duration.ZERO));
        terminateWaitingSession();
        assertThatThrownBy(() -> acquiring.get(20, TimeUnit.SECONDS))
                .hasCauseInstanceOf(LockStoreException.class)
                .satisfies(e -> assertThat(((LockStoreException) e.getCause()).mayHaveTakenEffect())
                        .isTrue());
        outsider.rollback();
        assertThat(client.release(claim)).isFalse();
        granted(client, claim("n"));
    }

    /** The client replaces idle sessions that the server has ended, and no call fails. */
    @Test
    void terminatedIdleSessionsAreReplaced() throws Exception {
        LockBackend client = client(LONG);
        Grant grant = granted(client, claim("n"));
        for (int i = 0; i < 3; i++) {
            assertThat(sessions()).isPositive();
            terminateSessions();
            await().until(() -> sessions() == 0);
            // The renewal fails on the ended session, and is sent again on a new one.
            assertThat(client.renew(List.of(grant)).live()).hasSize(1);
            assertThat(sessions()).isPositive();
            terminateSessions();
            await().until(() -> sessions() == 0);
            long idle = System.nanoTime();
            await().until(() -> System.nanoTime() - idle > 1_100_000_000L);
            Claim claim = claim("m");
            granted(client, claim);
            assertThat(client.release(claim)).isTrue();
        }
    }

    /** While the whole table is locked, writes and reads wait and then succeed. */
    @Test
    void tableLocked() throws Exception {
        LockBackend client = client(LONG);
        Grant grant = granted(client, claim("n"));
        outsider(store.blockAll());
        Future<Renewal> renewing = threads.submit(() -> client.renew(List.of(grant)));
        Future<Boolean> looking = threads.submit(() -> client.holder("n").isPresent());
        await().until(() -> waiting() >= 2);
        outsider(store.resume());
        assertThat(renewing.get(20, TimeUnit.SECONDS).live()).hasSize(1);
        assertThat(looking.get(20, TimeUnit.SECONDS)).isTrue();
    }

    /** Every call succeeds although three of ten statements fail with a conflict. */
    @Test
    void conflictsAreTriedAgain() throws Exception {
        Random random = new Random(11);
        AtomicInteger failed = new AtomicInteger();
        LockBackend client = store.client(
                LONG,
                connection -> TestStore.observed(connection, sql -> {
                    synchronized (random) {
                        if (canConflict(sql) && random.nextInt(10) < 3) {
                            failed.incrementAndGet();
                            throw conflict(random);
                        }
                    }
                }));
        List<Future<?>> all = new ArrayList<>();
        for (int t = 0; t < 6; t++) {
            String name = "n" + t;
            all.add(threads.submit(() -> {
                for (int i = 0; i < 40; i++) {
                    Grant grant = granted(client, claim(name));
                    assertThat(acquire(client, claim(name))).isEmpty();
                    assertThat(client.renew(List.of(grant)).live()).hasSize(1);
                    Grant heir = client.adopt(grant, claim(name)).orElseThrow();
                    assertThat(client.release(heir.claim())).isTrue();
                }
                return null;
            }));
        }
        for (Future<?> each : all) {
            each.get(60, TimeUnit.SECONDS);
        }
        assertThat(failed).hasValueGreaterThan(100);
    }

    /** A client over the application's DataSource waits in the same way, whatever the session's settings are. */
    @Test
    void overADataSource() throws Exception {
        LockBackend client = clientOverDataSource(CALL_TIMEOUT);
        client.release(granted(client, claim("n")).claim());
        Grant grant = whileLocked("n", () -> granted(client, claim("n")));
        assertThat(whileLocked("n", () -> client.release(grant.claim()))).isTrue();
        LockBackend hurried = clientOverDataSource(SHORT);
        lock("n");
        // On a busy machine the last response can miss the deadline, and the outcome is then rightly unknown.
        await().untilAsserted(() -> assertTimesOut(SHORT, () -> granted(hurried, claim("n"))));
        await().until(() -> waiting() == 0);
        outsider.rollback();
        assertThat(hurried.holder("n")).isEmpty();
    }

    /** If the user has no connection left, the message says so without naming the user. */
    @Test
    void noConnectionLeft() throws Exception {
        LockBackend client = client(LONG);
        granted(client, claim("n"));
        client.close();
        await().until(() -> sessions() == 0);
        limitUserToOneConnection();
        try (Connection only = DriverManager.getConnection(store.url(), user, user)) {
            assertThat(only.isClosed()).isFalse();
            assertThatThrownBy(() -> client(SHORT))
                    .isInstanceOf(LockStoreException.class)
                    .hasMessageContaining("no connection left")
                    .hasMessageNotContaining(user);
        }
        granted(client(CALL_TIMEOUT), claim("m"));
    }
}
