package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.Thorough;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.Savepoint;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.MethodSource;

/** Tests the transaction lock on each supported database, under its default isolation unless a test sets another. */
@ParameterizedClass
@MethodSource("kinds")
class JdbcTransactionLockTest {
    static Stream<TransactionDatabase.Kind> kinds() {
        return MySql.ifAtLevel(Stream.of(TransactionDatabase.Kind.values()));
    }

    private static final Duration ONCE = Duration.ZERO;
    private static final Duration LONG = Duration.ofSeconds(60);
    private static final int ROUNDS = TestStore.times(4, 12);

    @Parameter
    TransactionDatabase.Kind kind;

    private final JdbcTransactionLock lock = new JdbcTransactionLock();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final List<Connection> open = Collections.synchronizedList(new ArrayList<>());
    private TransactionDatabase database;

    @BeforeEach
    void open() throws SQLException {
        database = kind.open();
    }

    @AfterEach
    void close() throws Exception {
        threads.shutdownNow();
        for (Connection each : open) {
            try {
                each.close();
            } catch (SQLException e) {
                // The test has broken this connection.
            }
        }
        assertThat(threads.awaitTermination(60, TimeUnit.SECONDS)).isTrue();
        database.close();
    }

    private Connection begin() throws SQLException {
        Connection connection = database.connect();
        open.add(connection);
        connection.setAutoCommit(false);
        return connection;
    }

    private Connection begin(int isolation) throws SQLException {
        Connection connection = begin();
        connection.setTransactionIsolation(isolation);
        return connection;
    }

    private static void execute(Connection c, String sql) throws SQLException {
        try (Statement statement = c.createStatement()) {
            statement.execute(sql);
        }
    }

    static String text(Connection c, String sql) throws SQLException {
        try (Statement statement = c.createStatement();
                ResultSet row = statement.executeQuery(sql)) {
            return row.next() ? row.getString(1) : null;
        }
    }

    private static int number(Connection c, String sql) throws SQLException {
        return Integer.parseInt(String.valueOf(text(c, sql)));
    }

    private boolean isFree(String name) throws Exception {
        try (Connection c = begin()) {
            boolean free = lock.tryAcquire(c, name, ONCE);
            c.rollback();
            return free;
        }
    }

    /** Waits until this many transactions wait for a lock in the server. */
    private void awaitWaiters(int count) {
        await().until(() -> database.waiters() >= count);
    }

    private List<Future<?>> start(int count, Callable<?> work) {
        List<Future<?>> all = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            all.add(threads.submit(work));
        }
        return all;
    }

    private static void join(List<Future<?>> all) throws Exception {
        for (Future<?> each : all) {
            each.get(120, TimeUnit.SECONDS);
        }
    }

    /** Each holder is alone, and reads what the previous holder committed. */
    @Test
    void excludesUnderLoad() throws Exception {
        database.execute("CREATE TABLE counter (n INT)", "INSERT INTO counter VALUES (0)");
        AtomicInteger inside = new AtomicInteger();
        join(start(8, () -> {
            try (Connection c = begin()) {
                for (int i = 0; i < 10; i++) {
                    lock.acquire(c, "counter");
                    assertThat(inside.incrementAndGet()).isEqualTo(1);
                    int n = number(c, "SELECT n FROM counter");
                    execute(c, "UPDATE counter SET n = " + (n + 1));
                    inside.decrementAndGet();
                    if (i % 5 == 4) {
                        c.rollback();
                    } else {
                        c.commit();
                    }
                }
            }
            return null;
        }));
        try (Connection c = begin()) {
            assertThat(number(c, "SELECT n FROM counter")).isEqualTo(8 * 8);
        }
    }

    /**
     * The lock is held until the commit, the rollback or the end of the session, and survives a rollback to a later
     * savepoint.
     */
    @Test
    void endsWithTheTransaction() throws Exception {
        try (Connection c = begin()) {
            for (int i = 0; i < 2; i++) {
                assertThat(lock.tryAcquire(c, "a", ONCE)).isTrue();
                assertThat(isFree("a")).isFalse();
                Savepoint savepoint = c.setSavepoint();
                number(c, "SELECT 1");
                c.rollback(savepoint);
                assertThat(isFree("a")).isFalse();
                c.commit();
                assertThat(isFree("a")).isTrue();
                lock.acquire(c, "a");
                c.rollback();
                assertThat(isFree("a")).isTrue();
            }
            lock.acquire(c, "a");
        }
        // The server may need a moment to notice that the connection closed during a transaction.
        await().until(() -> isFree("a"));
    }

    /** A lost session loses its writes together with the lock, so the next holder sees none of them. */
    @Test
    @Thorough
    void aLostSessionLosesItsWrites() throws Exception {
        database.execute("CREATE TABLE counter (n INT)", "INSERT INTO counter VALUES (0)");
        // Closed after the test, because a driver may fail to close a killed connection.
        Connection c = begin();
        lock.acquire(c, "counter");
        execute(c, "UPDATE counter SET n = 1");
        try (Connection next = begin()) {
            Future<Boolean> waits = threads.submit(() -> lock.tryAcquire(next, "counter", LONG));
            awaitWaiters(1);
            database.kill(c);
            assertThat(waits.get(60, TimeUnit.SECONDS)).isTrue();
            assertThat(number(next, "SELECT n FROM counter")).isZero();
            execute(next, "UPDATE counter SET n = n + 10");
            next.commit();
            assertThatThrownBy(() -> execute(c, "UPDATE counter SET n = 2")).isInstanceOf(SQLException.class);
            assertThat(number(next, "SELECT n FROM counter")).isEqualTo(10);
            next.rollback();
        }
    }

    /** Sixteen transactions race for a new name. One wins, and the others get false without an error. */
    @Test
    void oneContenderWinsANewName() throws Exception {
        int starters = 16;
        CyclicBarrier barrier = new CyclicBarrier(starters);
        AtomicInteger winners = new AtomicInteger();
        List<Integer> rounds = Collections.synchronizedList(new ArrayList<>());
        join(start(starters, () -> {
            try (Connection c = begin()) {
                for (int round = 0; round < ROUNDS; round++) {
                    barrier.await(60, TimeUnit.SECONDS);
                    if (lock.tryAcquire(c, "new-" + round, ONCE)) {
                        winners.incrementAndGet();
                    }
                    if (barrier.await(60, TimeUnit.SECONDS) == 0) {
                        rounds.add(winners.getAndSet(0));
                    }
                    // In every second round, a rollback removes the new row.
                    if (round % 2 == 0) {
                        c.commit();
                    } else {
                        c.rollback();
                    }
                }
            }
            return null;
        }));
        assertThat(rounds).hasSize(ROUNDS).containsOnly(1);
    }

    /**
     * Sixteen transactions wait for a new name. Most roll back, so the row appears and vanishes during the waits. Each
     * gets the lock in turn, and none sees a deadlock.
     */
    @Test
    void allWaitersGetANewNameInTurn() throws Exception {
        int starters = 16;
        CyclicBarrier barrier = new CyclicBarrier(starters);
        AtomicInteger inside = new AtomicInteger();
        AtomicInteger got = new AtomicInteger();
        join(start(starters, () -> {
            try (Connection c = begin()) {
                for (int round = 0; round < ROUNDS; round++) {
                    int place = barrier.await(60, TimeUnit.SECONDS);
                    lock.acquire(c, "new-" + round);
                    got.incrementAndGet();
                    assertThat(inside.incrementAndGet()).isEqualTo(1);
                    if (place % 4 != 0) {
                        inside.decrementAndGet();
                        c.rollback();
                    } else {
                        inside.decrementAndGet();
                        c.commit();
                    }
                }
            }
            return null;
        }));
        assertThat(got.get()).isEqualTo(16 * ROUNDS);
    }

    /**
     * A failed attempt waits its whole patience, and leaves the transaction usable. A wait succeeds when the lock
     * becomes free.
     */
    @Test
    @Thorough
    void patience() throws Exception {
        for (boolean known : new boolean[] {false, true}) {
            String name = "known " + known;
            if (known) {
                assertThat(isFree(name)).isTrue();
                try (Connection c = begin()) {
                    lock.acquire(c, name);
                    c.commit();
                }
            }
            try (Connection holder = begin();
                    Connection c = begin()) {
                lock.acquire(holder, name);
                for (Duration patience :
                        List.of(ONCE, Duration.ofNanos(1), Duration.ofMillis(150), Duration.ofMillis(700))) {
                    long start = System.nanoTime();
                    assertThat(lock.tryAcquire(c, name, patience))
                            .as("after %s", patience)
                            .isFalse();
                    assertThat(System.nanoTime() - start).isGreaterThanOrEqualTo(patience.toNanos());
                }
                Future<Boolean> waits = threads.submit(() -> lock.tryAcquire(c, name, LONG));
                awaitWaiters(1);
                holder.commit();
                assertThat(waits.get(60, TimeUnit.SECONDS)).isTrue();
                assertThat(isFree(name)).isFalse();
                c.rollback();
            }
        }
    }

    /** A wait continues beyond its first slice of two seconds. */
    @Test
    @Thorough
    void longWait() throws Exception {
        try (Connection holder = begin();
                Connection c = begin()) {
            lock.acquire(holder, "long");
            long start = System.nanoTime();
            Future<?> waits = threads.submit(() -> {
                lock.acquire(c, "long");
                return null;
            });
            await().until(() -> System.nanoTime() - start > TimeUnit.MILLISECONDS.toNanos(2600));
            assertThat(waits).isNotDone();
            holder.rollback();
            waits.get(60, TimeUnit.SECONDS);
            assertThat(isFree("long")).isFalse();
        }
    }

    /** The caller's timeouts do not end the wait, and are restored whether or not the lock is acquired. */
    @Test
    @Thorough
    void settingsAreGivenBack() throws Exception {
        try (Connection holder = begin();
                Connection c = begin()) {
            for (String setting : database.settings()) {
                execute(c, "SET " + setting);
            }
            c.commit();
            List<String> before = database.currentSettings(c);
            c.commit();
            lock.acquire(holder, "a");
            assertThat(lock.tryAcquire(c, "a", Duration.ofMillis(120))).isFalse();
            assertThat(database.currentSettings(c)).isEqualTo(before);
            c.rollback();
            long start = System.nanoTime();
            Future<Boolean> waits = threads.submit(() -> lock.tryAcquire(c, "a", LONG));
            // Wait for longer than the caller's timeouts.
            await().until(() -> System.nanoTime() - start > TimeUnit.MILLISECONDS.toNanos(1400));
            assertThat(waits).isNotDone();
            holder.commit();
            assertThat(waits.get(60, TimeUnit.SECONDS)).isTrue();
            assertThat(database.currentSettings(c)).isEqualTo(before);
            c.commit();
            assertThat(database.currentSettings(c)).isEqualTo(before);
        }
    }

    /** The work before a failed attempt is kept, and can be committed. */
    @Test
    void aFailedTryUndoesNothing() throws Exception {
        database.execute("CREATE TABLE counter (n INT)");
        try (Connection holder = begin();
                Connection c = begin(Connection.TRANSACTION_READ_COMMITTED)) {
            lock.acquire(holder, "a");
            lock.acquire(c, "b");
            execute(c, "INSERT INTO counter VALUES (1)");
            assertThat(lock.tryAcquire(c, "a", ONCE)).isFalse();
            assertThat(lock.tryAcquire(c, "a", Duration.ofMillis(100))).isFalse();
            execute(c, "INSERT INTO counter VALUES (2)");
            assertThat(isFree("b")).isFalse();
            c.commit();
            assertThat(number(c, "SELECT count(*) FROM counter")).isEqualTo(2);
        }
    }

    /**
     * Different names never block each other, even if they differ only in case, or a new row falls between locked ones.
     */
    @Test
    @Thorough
    void namesAreIndependent() throws Exception {
        List<String> names = List.of(
                "m",
                "a",
                "A",
                "a ",
                " a",
                "a\0",
                "aa",
                "\ud83d\ude00",
                "%20",
                "'; DROP TABLE x; --",
                "z",
                "n".repeat(512),
                "\u00fc".repeat(256),
                "b",
                "y");
        for (int i = 0; i < 2; i++) {
            List<Connection> holders = new ArrayList<>();
            for (String name : names) {
                Connection c = begin();
                holders.add(c);
                assertThat(lock.tryAcquire(c, name, ONCE)).as(name).isTrue();
                assertThat(isFree(name)).as(name).isFalse();
            }
            for (Connection each : holders) {
                each.commit();
                each.close();
            }
        }
    }

    /** A transaction may hold several locks and reacquire them. All end with it. */
    @Test
    void severalInOneTransaction() throws Exception {
        try (Connection c = begin(Connection.TRANSACTION_READ_COMMITTED)) {
            for (String name : List.of("a", "b", "a", "a", "c")) {
                assertThat(lock.tryAcquire(c, name, ONCE)).as(name).isTrue();
            }
            for (String name : List.of("a", "b", "c")) {
                assertThat(isFree(name)).as(name).isFalse();
            }
            c.commit();
            for (String name : List.of("a", "b", "c")) {
                assertThat(isFree(name)).as(name).isTrue();
            }
        }
    }

    /**
     * Two transactions lock in opposite order, and the database fails one of them. On H2 the patience ends the wait.
     */
    @Test
    void deadlock() throws Exception {
        Duration patience = kind == TransactionDatabase.Kind.H2 ? Duration.ofMillis(300) : Duration.ofDays(1);
        CyclicBarrier both = new CyclicBarrier(2);
        AtomicInteger failures = new AtomicInteger();
        List<Future<?>> all = new ArrayList<>();
        for (List<String> names : List.of(List.of("a", "b"), List.of("b", "a"))) {
            all.add(threads.submit(() -> {
                try (Connection c = begin(Connection.TRANSACTION_READ_COMMITTED)) {
                    lock.acquire(c, names.get(0));
                    both.await(60, TimeUnit.SECONDS);
                    try {
                        if (!lock.tryAcquire(c, names.get(1), patience)) {
                            failures.incrementAndGet();
                        }
                        c.commit();
                    } catch (SQLException e) {
                        assertThat(e.getSQLState()).startsWith("40");
                        failures.incrementAndGet();
                        c.rollback();
                    }
                }
                return null;
            }));
        }
        join(all);
        assertThat(failures.get()).isGreaterThanOrEqualTo(1);
        assertThat(isFree("a")).isTrue();
        assertThat(isFree("b")).isTrue();
    }

    /** An interrupt ends the wait, leaves the transaction usable, and leaves no waiter in the queue. */
    @Test
    @Thorough
    void interrupt() throws Exception {
        try (Connection holder = begin();
                Connection c = begin()) {
            lock.acquire(holder, "a");
            CountDownLatch told = new CountDownLatch(1);
            Thread waiter = new Thread(() -> {
                try {
                    lock.acquire(c, "a");
                } catch (InterruptedException e) {
                    told.countDown();
                } catch (SQLException e) {
                    throw new AssertionError(e);
                }
            });
            waiter.start();
            awaitWaiters(1);
            waiter.interrupt();
            assertThat(told.await(60, TimeUnit.SECONDS)).isTrue();
            waiter.join();
            assertThat(number(c, "SELECT 1")).isEqualTo(1);
            holder.commit();
            assertThat(isFree("a")).isTrue();
            c.rollback();
            // An interrupted thread still gets a free lock, but does not begin to wait for a held one.
            Thread.currentThread().interrupt();
            assertThat(lock.tryAcquire(c, "a", LONG)).isTrue();
            holder.rollback();
            assertThat(Thread.currentThread().isInterrupted()).isTrue();
            assertThatThrownBy(() -> lock.tryAcquire(holder, "a", LONG)).isInstanceOf(InterruptedException.class);
            assertThat(Thread.interrupted()).isFalse();
        }
    }

    /** Invalid arguments and auto-commit are refused before anything is locked. */
    @Test
    void badInput() throws Exception {
        try (Connection c = begin()) {
            assertThatThrownBy(() -> lock.tryAcquire(c, "", ONCE)).isInstanceOf(IllegalArgumentException.class);
            assertThatThrownBy(() -> lock.tryAcquire(c, "n".repeat(513), ONCE))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining("name");
            assertThatThrownBy(() -> lock.acquire(c, "\ud800")).isInstanceOf(IllegalArgumentException.class);
            assertThatThrownBy(() -> lock.tryAcquire(c, "a", Duration.ofNanos(-1)))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining("patience")
                    .hasMessageContaining("PT-0.000000001S");
            c.setAutoCommit(true);
            assertThatThrownBy(() -> lock.tryAcquire(c, "a", ONCE))
                    .isInstanceOf(IllegalStateException.class)
                    .hasMessageContaining("auto-commit");
            assertThat(isFree("a")).isTrue();
        }
    }

    /** Under each isolation, either a read after the lock sees the previous holder's commit, or the call is refused. */
    @Test
    void isolations() throws Exception {
        database.execute("CREATE TABLE counter (n INT)", "INSERT INTO counter VALUES (0)");
        int value = 0;
        for (int isolation : List.of(
                Connection.TRANSACTION_READ_COMMITTED,
                Connection.TRANSACTION_REPEATABLE_READ,
                Connection.TRANSACTION_SERIALIZABLE)) {
            for (boolean readsBefore : new boolean[] {false, true}) {
                try (Connection holder = begin();
                        Connection c = begin(isolation)) {
                    if (readsBefore) {
                        // Read another table, because SERIALIZABLE could lock the row that the holder changes.
                        number(c, "SELECT count(*) FROM " + database.untouchedTable());
                    }
                    lock.acquire(holder, "a");
                    if (!kind.serves(isolation, readsBefore)) {
                        assertThatThrownBy(() -> lock.tryAcquire(c, "b", ONCE))
                                .isInstanceOf(IllegalStateException.class)
                                .hasMessageContaining("isolation")
                                .hasMessageContaining("TRANSACTION_READ_COMMITTED");
                        assertThat(isFree("b")).isTrue();
                        continue;
                    }
                    Future<Boolean> waits = threads.submit(() -> lock.tryAcquire(c, "a", LONG));
                    awaitWaiters(1);
                    execute(holder, "UPDATE counter SET n = " + ++value);
                    holder.commit();
                    assertThat(waits.get(60, TimeUnit.SECONDS)).isTrue();
                    assertThat(number(c, "SELECT n FROM counter")).isEqualTo(value);
                    c.commit();
                }
            }
        }
    }

    /** As documented, the lock ends at a rollback to an earlier savepoint, and at a statement that commits. */
    @Test
    void savepointRollbackAndImplicitCommitEndTheLock() throws Exception {
        try (Connection c = begin()) {
            Savepoint before = c.setSavepoint();
            lock.acquire(c, "a");
            c.rollback(before);
            assertThat(isFree("a")).isTrue();
            c.rollback();
            lock.acquire(c, "a");
            execute(c, "CREATE TABLE t (n INT)");
            assertThat(isFree("a")).isEqualTo(kind != TransactionDatabase.Kind.POSTGRESQL);
            c.rollback();
        }
    }

    /** If a required table is missing, the error names the file that creates it, and the transaction stays usable. */
    @Test
    void withoutTheTable() throws Exception {
        try (Connection c = begin()) {
            if (kind == TransactionDatabase.Kind.POSTGRESQL) {
                assertThat(text(c, "SELECT to_regclass('mortise_transaction_lock')"))
                        .isNull();
                assertThat(lock.tryAcquire(c, "a", ONCE)).isTrue();
                return;
            }
            database.execute("DROP TABLE mortise_transaction_lock");
            for (Duration patience : List.of(ONCE, LONG)) {
                assertThatThrownBy(() -> lock.tryAcquire(c, "a", patience))
                        .isInstanceOf(SQLException.class)
                        .hasMessageContaining("mortise_transaction_lock does not exist")
                        .hasMessageContaining(".sql");
                assertThat(number(c, "SELECT 1")).isEqualTo(1);
                c.rollback();
            }
        }
    }

    /** One transaction can use both the lock and the fence. */
    @Test
    void withTheFence() throws Exception {
        database.makeFence();
        JdbcFence fence = new JdbcFence();
        try (Connection c = begin(Connection.TRANSACTION_READ_COMMITTED)) {
            lock.acquire(c, "a");
            fence.check(c, "a", 5);
            c.commit();
            lock.acquire(c, "a");
            assertThatThrownBy(() -> fence.check(c, "a", 4)).isInstanceOf(StaleTokenException.class);
            c.rollback();
            assertThat(isFree("a")).isTrue();
        }
    }

    /**
     * Runs the manual's example: several processes start at once and migrate the schema. Each step runs exactly once.
     */
    @Test
    @Thorough
    void schemaMigration() throws Exception {
        database.execute(
                "CREATE TABLE schema_version (version INT)",
                "INSERT INTO schema_version VALUES (0)",
                "CREATE TABLE gate (n INT)");
        List<ChildJvm> children = new ArrayList<>();
        try {
            for (int i = 0; i < 3; i++) {
                children.add(ChildJvm.start(Migration.class, database.url()));
            }
            for (ChildJvm child : children) {
                assertThat(child.line(Duration.ofSeconds(60))).isEqualTo("READY");
            }
            database.execute("INSERT INTO gate VALUES (1)");
            List<String> done = new ArrayList<>();
            for (ChildJvm child : children) {
                done.addAll(child.rest());
            }
            List<String> expected = new ArrayList<>();
            for (int step = 1; step <= Migration.STEPS; step++) {
                expected.add("step " + step);
            }
            assertThat(done).containsExactlyInAnyOrderElementsOf(expected);
        } finally {
            children.forEach(ChildJvm::close);
        }
        try (Connection c = begin()) {
            assertThat(number(c, "SELECT version FROM schema_version")).isEqualTo(Migration.STEPS);
        }
    }

    /** A child process of {@link #schemaMigration}, which prints the steps that it runs. */
    static final class Migration {
        static final int STEPS = 12;

        private Migration() {}

        public static void main(String[] arguments) throws Exception {
            JdbcTransactionLock lock = new JdbcTransactionLock();
            try (Connection c = DriverManager.getConnection(arguments[0]);
                    Connection second = DriverManager.getConnection(arguments[0])) {
                boolean transactional = c.getMetaData().getDatabaseProductName().equals("PostgreSQL");
                System.out.println("READY");
                await().atMost(LONG)
                        .pollInterval(Duration.ofMillis(5))
                        .until(() -> number(second, "SELECT count(*) FROM gate") == 1);
                c.setAutoCommit(false);
                for (int step = 1; step <= STEPS; step++) {
                    lock.acquire(c, "schema of shop");
                    // Where CREATE TABLE commits, it must not be on the connection whose transaction has the lock.
                    Connection changes = transactional ? c : second;
                    if (number(changes, "SELECT version FROM schema_version") < step) {
                        execute(changes, "CREATE TABLE step_" + step + " (n INT)");
                        execute(changes, "UPDATE schema_version SET version = " + step);
                        System.out.println("step " + step);
                    }
                    c.commit();
                }
            }
        }
    }

    /** SQLite is refused with advice on what to use instead. */
    @Test
    void otherDatabases() throws SQLException {
        try (Connection c = DriverManager.getConnection("jdbc:sqlite::memory:")) {
            c.setAutoCommit(false);
            assertThatThrownBy(() -> lock.tryAcquire(c, "a", ONCE))
                    .isInstanceOf(SQLFeatureNotSupportedException.class)
                    .hasMessageContaining("BEGIN IMMEDIATE");
        }
    }
}
