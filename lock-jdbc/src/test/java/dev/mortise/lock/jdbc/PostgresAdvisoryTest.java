package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.CALL_TIMEOUT;
import static dev.mortise.lock.jdbc.TestStore.acquire;
import static dev.mortise.lock.jdbc.TestStore.attempt;
import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.context;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.jdbc.internal.advisory.Claims;
import dev.mortise.lock.jdbc.internal.sql.AdvisoryDialect;
import dev.mortise.lock.jdbc.internal.sql.LockTable;
import dev.mortise.lock.jdbc.internal.sql.StoredLayout;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests strategy {@code advisory} on PostgreSQL: keys, lost sessions and responses, waiting, and limits. */
class PostgresAdvisoryTest extends StoreSuite<PostgresStore> {
    private static final Duration SHORT = Duration.ofMillis(600);
    private static final Duration LONG = Duration.ofSeconds(20);

    private LockBackend client;
    private LockBackend rival;
    private Connection admin;

    @BeforeEach
    void open() throws SQLException {
        store = new PostgresStore(PostgresServer.shared(), "advisory");
        admin = store.sql();
        client = store.client();
        rival = store.client();
    }

    @AfterEach
    @Override
    void closeStore() throws Exception {
        super.closeStore();
        assertThat(threads.awaitTermination(30, TimeUnit.SECONDS)).isTrue();
    }

    // Helpers

    private long key(String name) {
        return AdvisoryDialect.hash(store.schema, LockTable.DEFAULT_NAME, StoredLayout.encode(name));
    }

    private String locks(String name, boolean granted) {
        return "FROM pg_locks WHERE locktype = 'advisory' AND objsubid = 1 AND (classid::bigint << 32) | objid::bigint = "
                + key(name) + " AND " + (granted ? "" : "NOT ") + "granted";
    }

    /** Reuses one connection, because on a busy machine connecting takes as long as a short lease. */
    private synchronized long number(String sql) {
        try (Statement statement = admin.createStatement();
                ResultSet rows = statement.executeQuery(sql)) {
            return rows.next() ? rows.getLong(1) : 0;
        } catch (SQLException e) {
            throw new AssertionError(e);
        }
    }

    private long keyHolders(String name) {
        return number("SELECT count(*) " + locks(name, true));
    }

    private long waiting(String name) {
        return number("SELECT count(*) " + locks(name, false));
    }

    /** Ends the session that has the key, if the server has not done so itself, and returns when it has ended. */
    private void terminate(String name) {
        number("SELECT pg_terminate_backend(pid, 10000)::int " + locks(name, true));
        assertThat(keyHolders(name)).isZero();
    }

    private LockBackend losing(Predicate<String> loses) {
        return store.client(CALL_TIMEOUT, connection -> TestStore.losing(connection, loses));
    }

    private Future<Attempt> waiter(LockBackend backend, Claim claim, Duration patience) {
        return threads.submit(() -> backend.acquire(claim, patience));
    }

    private static Grant grant(Future<Attempt> waiter) throws Exception {
        return waiter.get(30, TimeUnit.SECONDS).grant().orElseThrow(() -> new AssertionError("not granted"));
    }

    // Keys

    /** The derivation of a key must never change, or two versions would wait in different queues. */
    @Test
    void keyDerivationIsStable() {
        assertThat(AdvisoryDialect.hash("public", LockTable.DEFAULT_NAME, "invoice-42"))
                .isEqualTo(-7237136346490622620L);
        assertThat(AdvisoryDialect.hash("public", LockTable.DEFAULT_NAME, "a"))
                .isNotEqualTo(AdvisoryDialect.hash("publica", LockTable.DEFAULT_NAME, ""));
    }

    /** Another application's lock on the same key only delays the grant briefly. */
    @Test
    void foreignAdvisoryLockBlocksNothing() throws Exception {
        try (Connection outsider = store.sql();
                Statement statement = outsider.createStatement()) {
            statement.execute("SELECT pg_advisory_lock(" + key("n") + ")");
            Claim claim = claim("n");
            Grant grant = granted(client, claim);
            assertThat(acquire(rival, claim("n"))).isEmpty();
            assertThat(client.renew(List.of(grant)).live()).hasSize(1);
            assertThat(client.release(claim)).isTrue();
            grant(waiter(rival, claim("n"), LONG));
            // The other application still has its advisory lock.
            assertThat(keyHolders("n")).isEqualTo(1);
            // The same bits, given as two numbers, are a different key.
            statement.execute("SELECT pg_advisory_lock(" + (int) (key("m") >> 32) + ", " + (int) key("m") + ")");
            granted(client, claim("m"));
            assertThat(keyHolders("m")).isEqualTo(1);
        }
    }

    // Lost sessions

    /**
     * After the holder's session is terminated, it still excludes others. Its renewal keeps the token and retakes the
     * key.
     */
    @Test
    @Thorough
    void holderOutlivesItsSession() {
        Claim claim = claim("n");
        Stopwatch watch = Stopwatch.start();
        Grant grant = granted(client, claim);
        for (int i = 0; i < 3; i++) {
            terminate("n");
            assertThat(keyHolders("n")).isZero();
            Attempt refused = attempt(rival, claim("n"));
            assertThat(refused.grant()).isEmpty();
            TestStore.assertRestOfLease(refused.rest().orElseThrow(), watch);
            // The refused client has unlocked the key.
            assertThat(keyHolders("n")).isZero();
            assertThat(client.renew(List.of(grant)).live())
                    .singleElement()
                    .satisfies(live -> assertThat(live.token()).isEqualTo(grant.token()));
            assertThat(keyHolders("n")).isEqualTo(1);
        }
        assertThat(client.release(claim)).isTrue();
        assertThat(keyHolders("n")).isZero();
        assertThat(granted(rival, claim("n")).token()).isGreaterThan(grant.token());
    }

    /**
     * A queued waiter gets the key when the holder's session dies. It waits for the row while the holder renews without
     * the key, and its polling keeps its own session alive.
     */
    @Test
    @Thorough
    void waiterWithTheKeyWaitsForTheRow() throws Exception {
        Duration lease = Duration.ofSeconds(4);
        Claim held = claim("n", lease);
        Grant grant = granted(client, held);
        Claim next = claim("n", Duration.ofMillis(300));
        Future<Attempt> waiter = waiter(rival, next, LONG);
        await().until(() -> waiting("n") == 1);
        assertThat(client.renew(List.of(grant)).live()).hasSize(1);
        number("SELECT pg_terminate_backend(pid, 10000)::int " + locks("n", true));
        await().until(() -> keyHolders("n") == 1 && waiting("n") == 0);
        long end = grant.since() + lease.toNanos() + TimeUnit.MILLISECONDS.toNanos(500);
        Grant renewed = grant;
        while (System.nanoTime() - end < 0) {
            List<Grant> live = client.renew(List.of(renewed)).live();
            assertThat(live).hasSize(1);
            renewed = live.get(0);
            TimeUnit.MILLISECONDS.sleep(50);
        }
        assertThat(waiter).isNotDone();
        assertThat(client.release(held)).isTrue();
        assertThat(grant(waiter).token()).isGreaterThan(grant.token());
        assertThat(rival.release(next)).isTrue();
        assertThat(keyHolders("n")).isZero();
    }

    /**
     * Successive holders with different leases lose their sessions. Each next grant waits for the previous lease to
     * end.
     */
    @Test
    @Thorough
    void successiveOrphanedLeasesExpire() throws Exception {
        long token = 0;
        for (Duration lease : List.of(Duration.ofMillis(1200), Duration.ofMillis(600), Duration.ofMillis(900))) {
            Grant grant = grant(waiter(client, claim("n", lease), LONG));
            assertThat(grant.token()).isGreaterThan(token);
            token = grant.token();
            terminate("n");
            Grant next = grant(waiter(rival, claim("n", SHORT), LONG));
            // Use the current time: the new grant's since is when its request was sent, which may be slightly earlier.
            assertThat(System.nanoTime() - grant.since()).isGreaterThan(lease.toNanos() - 1_000_000);
            assertThat(next.token()).isGreaterThan(token);
            token = next.token();
            terminate("n");
        }
    }

    /** A live client neither renews nor releases. The server frees its key, and its row expires. */
    @Test
    void silentHolderLosesKeyAndRow() throws Exception {
        long before = System.nanoTime();
        Duration lease = Duration.ofSeconds(3);
        Grant grant = granted(client, claim("n", lease));
        assertThat(keyHolders("n")).isEqualTo(1);
        await().pollInterval(Duration.ofMillis(5)).until(() -> keyHolders("n") == 0);
        assertThat(System.nanoTime() - before).isGreaterThan(lease.toNanos());
        // An acquire without patience then succeeds.
        await().pollInterval(Duration.ofMillis(5))
                .until(() -> acquire(rival, claim("n")).isPresent());
        assertThat(client.renew(List.of(grant)).ended()).containsExactly(grant);
        assertThat(client.release(grant.claim())).isFalse();
    }

    /** The row is free, but an abandoned session has the key. An acquire succeeds with or without patience. */
    @ParameterizedTest
    @ValueSource(ints = {0, 600_000})
    void keyOfADeadSession(int patience) throws Exception {
        // The lease and the patience both outlast the wait for the result.
        Claim claim = claim("n", Duration.ofMinutes(10));
        Grant cutOff = granted(client, claim);
        assertThat(rival.release(claim)).isTrue();
        assertThat(keyHolders("n")).isEqualTo(1);
        Grant next = grant(waiter(rival, claim("n"), Duration.ofMillis(patience)));
        assertThat(next.token()).isGreaterThan(cutOff.token());
        assertThat(client.renew(List.of(cutOff)).ended()).hasSize(1);
        await().until(() -> keyHolders("n") == 0);
        assertThat(rival.renew(List.of(next)).live()).hasSize(1);
        assertThat(keyHolders("n")).isEqualTo(1);
    }

    /**
     * The row has expired, but its holder still has the key. The next acquire does not wait, and the former holder's
     * renewal fails.
     */
    @Test
    void expiredRowIsGrantedDespiteItsKey() throws Exception {
        Grant late = granted(client, claim("n"));
        store.expire("n");
        Claim claim = claim("n");
        Grant next = granted(rival, claim);
        assertThat(next.token()).isGreaterThan(late.token());
        assertThat(client.renew(List.of(late)).ended()).containsExactly(late);
        // The former holder closes its session, whose server process ends a moment later.
        await().until(() -> keyHolders("n") == 0);
        assertThat(client.release(late.claim())).isFalse();
        // The new holder takes the key at its first renewal.
        assertThat(rival.renew(List.of(next)).live()).hasSize(1);
        assertThat(keyHolders("n")).isEqualTo(1);
        assertThat(rival.release(claim)).isTrue();
    }

    // Lost responses

    /** A grant commits, but its response is lost. A retry returns the same grant, and a release frees the lock. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void lostGrantResponse(boolean again) {
        AtomicBoolean lose = new AtomicBoolean(true);
        LockBackend unlucky = losing(sql -> sql.contains("INSERT INTO") && lose.getAndSet(false));
        Claim claim = claim("n");
        assertThatThrownBy(() -> unlucky.acquire(claim, Duration.ZERO))
                .isInstanceOfSatisfying(
                        LockStoreException.class,
                        e -> assertThat(e.mayHaveTakenEffect()).isTrue());
        long token = number("SELECT token FROM mortise_lock");
        assertThat(acquire(rival, claim("n"))).isEmpty();
        if (again) {
            assertThat(granted(unlucky, claim).token()).isEqualTo(token);
        }
        assertThat(unlucky.release(claim)).isTrue();
        await().until(() -> keyHolders("n") == 0);
        assertThat(granted(rival, claim("n")).token()).isGreaterThan(token);
    }

    /** A release whose response is lost reports an unknown outcome. A retry returns false, and the lock is free. */
    @Test
    void lostReleaseResponse() {
        AtomicBoolean lose = new AtomicBoolean(true);
        LockBackend unlucky = losing(sql -> sql.contains("pg_advisory_unlock") && lose.getAndSet(false));
        Claim claim = claim("n");
        granted(unlucky, claim);
        assertThatThrownBy(() -> unlucky.release(claim))
                .isInstanceOfSatisfying(
                        LockStoreException.class,
                        e -> assertThat(e.mayHaveTakenEffect()).isTrue());
        assertThat(unlucky.release(claim)).isFalse();
        assertThat(acquire(rival, claim("n"))).isPresent();
        assertThat(keyHolders("n")).isEqualTo(1);
    }

    /** If the session dies before the release, the row is cleared over another session. */
    @Test
    void releaseAfterTheSession() {
        Claim claim = claim("n");
        granted(client, claim);
        terminate("n");
        // Only the request reveals the broken connection, and its outcome may then be unknown, so retry.
        await().ignoreExceptions().until(() -> client.release(claim));
        assertThat(acquire(rival, claim("n"))).isPresent();
    }

    /** A lost renewal response closes the session. The lease continues, and a later renewal retakes the key. */
    @Test
    void lostRenewalResponse() {
        AtomicBoolean lose = new AtomicBoolean();
        LockBackend unlucky = losing(sql -> sql.contains("SKIP LOCKED") && lose.getAndSet(false));
        Grant grant = granted(unlucky, claim("n"));
        lose.set(true);
        assertThat(unlucky.renew(List.of(grant)).live()).hasSize(1);
        await().until(() -> {
            assertThat(unlucky.renew(List.of(grant)).live()).hasSize(1);
            return keyHolders("n") == 1;
        });
    }

    // Waiting

    /** Waiters queue in the server, and are served one at a time. */
    @Test
    void queue() throws Exception {
        Claim first = claim("n");
        granted(client, first);
        Map<Future<Attempt>, LockBackend> waiters = new HashMap<>();
        for (int i = 0; i < 4; i++) {
            LockBackend own = store.client();
            waiters.put(waiter(own, claim("n"), LONG), own);
        }
        await().until(() -> waiting("n") == 4);
        client.release(first);
        long token = 0;
        while (!waiters.isEmpty()) {
            List<Future<Attempt>> served = await().until(
                            () -> waiters.keySet().stream()
                                    .filter(Future::isDone)
                                    .toList(),
                            done -> !done.isEmpty());
            assertThat(served).hasSize(1);
            Grant grant = grant(served.get(0));
            assertThat(grant.token()).isGreaterThan(token);
            token = grant.token();
            assertThat(waiters.remove(served.get(0)).release(grant.claim())).isTrue();
        }
    }

    /** A wait lasts for the patience on one session, regardless of the call timeout and the role's timeouts. */
    @Test
    @Thorough
    void waitIsNotCutShort() throws Exception {
        String role = store.role(true, "statement_timeout = '300ms'", "lock_timeout = '200ms'");
        store.server.sql("GRANT SELECT, INSERT, UPDATE ON " + store.schema + ".mortise_lock TO " + role);
        LockBackend hasty = store.client(role, Duration.ofMillis(1_500));
        Claim held = claim("n");
        granted(client, held);
        Future<Attempt> waiter = waiter(hasty, claim("n"), LONG);
        long pid = await().until(() -> number("SELECT pid " + locks("n", false)), found -> found != 0);
        long end = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(2_500);
        await().pollInterval(Duration.ofMillis(50)).until(() -> {
            // Between two slices, no session is waiting.
            assertThat(number("SELECT pid " + locks("n", false))).isIn(pid, 0L);
            return System.nanoTime() - end > 0;
        });
        client.release(held);
        grant(waiter);
        assertThat(number("SELECT pid " + locks("n", true))).isEqualTo(pid);
    }

    /** When the patience ends, the acquire is refused and leaves the queue. */
    @Test
    @Thorough
    void patienceEnds() throws Exception {
        List<String> waits = new CopyOnWriteArrayList<>();
        LockBackend waiter = store.client(
                Duration.ofMinutes(1),
                connection -> TestStore.recording(connection, "pg_advisory_lock(", 1, waits::add));
        granted(client, claim("n"));
        for (int i = 0; i < 3 || waits.isEmpty(); i++) {
            // On a busy machine, the patience can end before the acquire joins the queue.
            assertThat(i).as("acquires that did not queue").isLessThan(50);
            Stopwatch watch = Stopwatch.start();
            Attempt refused = waiter.acquire(claim("n"), Duration.ofMillis(200));
            assertThat(refused.grant()).isEmpty();
            // The call timeout is not added to the wait.
            watch.assertWithin(Duration.ofMillis(200));
            assertThat(watch.elapsed()).isGreaterThanOrEqualTo(Duration.ofMillis(180));
            assertThat(refused.rest().orElseThrow()).isLessThanOrEqualTo(TestStore.LEASE);
        }
        assertThat(waits).map(Long::valueOf).as("lock timeouts sent, in ms").allMatch(millis -> millis <= 200);
        await().until(() -> waiting("n") == 0);
        assertThat(keyHolders("n")).isEqualTo(1);
    }

    /** The server ends a silent holder's session after its lease, even if the session had another lease before. */
    @Test
    void idleTimeoutIsTheLease() {
        List<String> timeouts = new CopyOnWriteArrayList<>();
        LockBackend holder = store.client(
                CALL_TIMEOUT,
                connection -> TestStore.recording(connection, "'idle_session_timeout'", 1, timeouts::add));
        for (long millis : new long[] {90_000, 30_500}) {
            Grant grant = granted(holder, claim("n", Duration.ofMillis(millis)));
            assertThat(timeouts).endsWith(String.valueOf(millis));
            assertThat(holder.release(grant.claim())).isTrue();
        }
    }

    /** An interrupt ends a wait and removes it from the server's queue. The next waiter gets the lock. */
    @Test
    @Thorough
    void interrupt() throws Exception {
        Claim held = claim("n");
        granted(client, held);
        Claim claim = claim("n");
        Future<Attempt> waiter = waiter(rival, claim, LONG);
        await().until(() -> waiting("n") == 1);
        Future<Attempt> next = waiter(store.client(), claim("n"), LONG);
        await().until(() -> waiting("n") == 2);
        AtomicBoolean interrupted = new AtomicBoolean();
        Claim third = claim("n");
        Thread thread = new Thread(() -> {
            try {
                rival.acquire(third, LONG);
            } catch (InterruptedException e) {
                interrupted.set(true);
            }
        });
        thread.start();
        await().until(() -> waiting("n") == 3);
        thread.interrupt();
        thread.join(10_000);
        assertThat(interrupted).isTrue();
        assertThat(rival.release(third)).isFalse();
        await().until(() -> waiting("n") == 2);
        waiter.cancel(true);
        await().until(() -> waiting("n") == 1);
        client.release(held);
        grant(next);
    }

    /** Releasing a claim from another thread ends its wait. Closing the client ends all of its waits. */
    @Test
    void waitsAreEndedByReleaseAndClose() throws Exception {
        granted(client, claim("n"));
        Claim claim = claim("n");
        Future<Attempt> released = waiter(rival, claim, LONG);
        Future<Attempt> closed = waiter(rival, claim("n"), LONG);
        await().until(() -> waiting("n") == 2);
        assertThat(rival.release(claim)).isFalse();
        assertThatThrownBy(() -> released.get(10, TimeUnit.SECONDS))
                .isInstanceOf(ExecutionException.class)
                .hasCauseInstanceOf(LockStoreException.class);
        rival.close();
        assertThatThrownBy(() -> closed.get(10, TimeUnit.SECONDS))
                .isInstanceOf(ExecutionException.class)
                .hasCauseInstanceOf(LockStoreException.class)
                .hasStackTraceContaining("closed");
        assertThatThrownBy(() -> acquire(rival, claim("n"))).hasMessageContaining("closed");
        await().until(() -> waiting("n") == 0);
    }

    /** At most eight acquires of a client wait in the server. Further ones are refused at once. */
    @Test
    void noMoreThanEightWait() throws Exception {
        rival = store.client(Map.of("sessions", "20"));
        client = store.client(Map.of("sessions", "20"));
        for (int i = 0; i < Claims.MAX_WAITERS; i++) {
            granted(client, claim("n" + i));
            assertThat(waiter(rival, claim("n" + i), LONG)).isNotNull();
        }
        String all = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted";
        await().until(() -> number(all) == Claims.MAX_WAITERS);
        granted(client, claim("m"));
        assertThat(waiter(rival, claim("m"), LONG).get(10, TimeUnit.SECONDS).grant())
                .isEmpty();
        // An acquire that needs no wait still succeeds.
        granted(rival, claim("free"));
        await().until(() -> number(all) == Claims.MAX_WAITERS);
        rival.close();
    }

    // Limits

    /** At the role's connection limit, an acquire fails with advice, and held locks still renew. */
    @Test
    @Thorough
    void serverIsFull() throws Exception {
        String role = store.role(true);
        store.server.sql("GRANT SELECT, INSERT, UPDATE ON " + store.schema + ".mortise_lock TO " + role);
        store.server.sql("ALTER ROLE " + role + " CONNECTION LIMIT 2");
        LockBackend limited = store.client(role, Duration.ofSeconds(2));
        Grant a = granted(limited, claim("a"));
        Grant b = granted(limited, claim("b"));
        assertThatThrownBy(() -> limited.acquire(claim("c"), Duration.ofMillis(50)))
                .isInstanceOfSatisfying(
                        LockStoreException.class,
                        e -> assertThat(e.mayHaveTakenEffect()).isFalse())
                .hasMessageContaining("no connection left")
                .hasMessageContaining("max_connections");
        assertThat(limited.renew(List.of(a, b)).live()).hasSize(2);
        assertThat(limited.release(a.claim())).isTrue();
        granted(limited, claim("c"));
    }

    /** The client closes idle sessions after half a lease, before the server would end them. */
    @Test
    @Thorough("connection housekeeping")
    void idleSessionsAreClosed() {
        String role = store.role(true);
        store.server.sql("GRANT SELECT, INSERT, UPDATE ON " + store.schema + ".mortise_lock TO " + role);
        LockBackend own = store.client(role, CALL_TIMEOUT);
        String sessions = "SELECT count(*) FROM pg_stat_activity WHERE usename = '" + role + "'";
        List<Claim> claims = new ArrayList<>();
        for (int i = 0; i < 5; i++) {
            claims.add(claim("n" + i, Duration.ofSeconds(4)));
            granted(own, claims.get(i));
        }
        assertThat(number(sessions)).isEqualTo(5);
        claims.forEach(own::release);
        await().atMost(Duration.ofSeconds(10)).until(() -> number(sessions) == 0);
        // The next acquire opens a new session, without an error.
        granted(own, claim("n"));
        assertThat(number(sessions)).isEqualTo(1);
    }

    /** An abandoned claim frees its session when it expires. */
    @Test
    void forgottenClaimsGiveTheirSessionsBack() throws Exception {
        LockBackend small = store.opened(store.advisory(context(CALL_TIMEOUT), 1, UnaryOperator.identity()));
        granted(small, claim("forgotten", Duration.ofMillis(200)));
        await().until(() -> {
            Claim claim = claim("n");
            granted(small, claim);
            boolean withSession = keyHolders("n") == 1;
            small.release(claim);
            return withSession;
        });
    }

    // Faults inside the server

    /**
     * If another transaction locks the row, the acquire fails and frees the key. The same client can acquire
     * afterwards.
     */
    @Test
    @Thorough
    void rowLockedFromOutside() throws Exception {
        Claim before = claim("n");
        granted(client, before);
        client.release(before);
        LockBackend hasty = store.client(Duration.ofSeconds(2));
        try (Connection outsider = store.sql();
                Statement statement = outsider.createStatement()) {
            outsider.setAutoCommit(false);
            statement.execute("SELECT * FROM mortise_lock WHERE name = 'n' FOR UPDATE");
            Claim claim = claim("n");
            assertThatThrownBy(() -> hasty.acquire(claim, Duration.ZERO))
                    .isInstanceOfSatisfying(
                            LockStoreException.class,
                            e -> assertThat(e.mayHaveTakenEffect()).isFalse())
                    .hasMessageContaining("locked");
            outsider.rollback();
            await().until(() -> keyHolders("n") == 0);
            assertThat(hasty.release(claim)).isFalse();
        }
        granted(hasty, claim("n"));
    }

    /**
     * While another transaction locks a holder's row, its renewal is unknown. It succeeds afterwards, and the session
     * keeps the key.
     */
    @Test
    void heldRowLockedFromOutside() throws Exception {
        Grant grant = granted(client, claim("n"));
        Grant other = granted(client, claim("m"));
        try (Connection outsider = store.sql();
                Statement statement = outsider.createStatement()) {
            outsider.setAutoCommit(false);
            statement.execute("SELECT * FROM mortise_lock WHERE name = 'n' FOR UPDATE");
            assertThat(client.renew(List.of(grant, other)).live())
                    .extracting(Grant::name)
                    .containsExactly("m");
            assertThat(client.renew(List.of(grant, other)).ended()).isEmpty();
            outsider.rollback();
        }
        assertThat(client.renew(List.of(grant, other)).live()).hasSize(2);
        assertThat(keyHolders("n")).isEqualTo(1);
    }

    /**
     * Cancels statements and terminates sessions at random while clients acquire and release. Exclusion and token order
     * hold, and afterwards every name and key is free.
     */
    @Test
    @Thorough
    void cancelsAtRandomInstants() throws Exception {
        String role = store.role(true, "default_transaction_isolation = 'serializable'");
        store.server.sql("GRANT SELECT, INSERT, UPDATE ON " + store.schema + ".mortise_lock TO " + role);
        AtomicBoolean stop = new AtomicBoolean();
        Map<String, Long> last = new java.util.concurrent.ConcurrentHashMap<>();
        Map<String, AtomicInteger> holders = Map.of("a", new AtomicInteger(), "b", new AtomicInteger());
        AtomicInteger grants = new AtomicInteger();
        List<Future<?>> all = new ArrayList<>();
        for (int i = 0; i < 4; i++) {
            LockBackend own = store.client(role, Duration.ofSeconds(2));
            String name = i % 2 == 0 ? "a" : "b";
            boolean waits = i < 2;
            all.add(threads.submit(() -> {
                while (!stop.get()) {
                    Claim claim = claim(name, Duration.ofSeconds(8));
                    try {
                        Optional<Grant> grant = own.acquire(claim, waits ? Duration.ofSeconds(1) : Duration.ZERO)
                                .grant();
                        if (grant.isPresent()) {
                            assertThat(holders.get(name).incrementAndGet()).isEqualTo(1);
                            assertThat(grant.get().token()).isGreaterThan(last.getOrDefault(name, 0L));
                            last.put(name, grant.get().token());
                            grants.incrementAndGet();
                            holders.get(name).decrementAndGet();
                        }
                    } catch (LockStoreException e) {
                        // The claim is released below in any case.
                    }
                    await().atMost(Duration.ofSeconds(20))
                            .ignoreExceptionsInstanceOf(LockStoreException.class)
                            .until(() -> {
                                own.release(claim);
                                return true;
                            });
                }
                return null;
            }));
        }
        Random random = new Random(6);
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(4);
        try (Connection assassin = store.sql();
                Statement statement = assassin.createStatement()) {
            statement.execute("SELECT setseed(0.6)");
            while (System.nanoTime() - end < 0) {
                String act = random.nextInt(4) == 0 ? "pg_terminate_backend" : "pg_cancel_backend";
                statement.execute("SELECT " + act + "(pid) FROM pg_stat_activity WHERE usename = '" + role
                        + "' AND random() < 0.5");
                TimeUnit.MICROSECONDS.sleep(random.nextInt(8_000));
            }
        }
        stop.set(true);
        for (Future<?> each : all) {
            each.get(60, TimeUnit.SECONDS);
        }
        assertThat(grants.get()).isPositive();
        await().until(() -> keyHolders("a") + keyHolders("b") + waiting("a") + waiting("b") == 0);
        granted(client, claim("a"));
        granted(client, claim("b"));
    }

    // Rows

    /** A row written before the clock was set back ends one lease from now, and not a year later. */
    @Test
    void clockSetBack() throws Exception {
        granted(client, claim("n", Duration.ofMillis(500)));
        terminate("n");
        store.change("UPDATE mortise_lock SET until_ms = until_ms + 31536000000");
        grant(waiter(rival, claim("n"), Duration.ofSeconds(10)));
    }

    /** A late renewal does not revive an expired claim, even if no other client has taken the lock. */
    @Test
    void lateRenewal() throws Exception {
        Grant grant = granted(client, claim("n"));
        store.expire("n");
        assertThat(client.renew(List.of(grant)).ended()).containsExactly(grant);
        assertThat(client.renew(List.of(grant)).ended()).containsExactly(grant);
        await().until(() -> keyHolders("n") == 0);
        assertThat(granted(client, grant.claim()).token()).isGreaterThan(grant.token());
    }

    /** A repeated acquire for a live owner returns the same token, and does not take the key again. */
    @Test
    void repeatedAcquireTakesTheKeyOnce() {
        Claim claim = claim("n");
        Grant grant = granted(client, claim);
        for (int i = 0; i < 5; i++) {
            assertThat(granted(client, claim).token()).isEqualTo(grant.token());
        }
        assertThat(client.release(claim)).isTrue();
        // A key that was taken twice would still be held.
        assertThat(keyHolders("n")).isZero();
        assertThat(client.release(claim)).isFalse();
    }
}
