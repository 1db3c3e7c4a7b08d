package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.jdbc.internal.sql.Ddl;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The fence in every database, under each isolation level that the caller's transaction may have. */
@ParameterizedClass
@MethodSource("kinds")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class FenceIsolationTest {
    static Stream<TestStore.Kind> kinds() {
        return TestStore.Kind.matching("(?!.*ADVISORY).*");
    }

    static IntStream isolations() {
        return IntStream.of(
                Connection.TRANSACTION_READ_COMMITTED,
                Connection.TRANSACTION_REPEATABLE_READ,
                Connection.TRANSACTION_SERIALIZABLE);
    }

    @Parameter
    TestStore.Kind kind;

    private JdbcFence fence;
    private ExecutorService threads;
    private TestStore store;

    @BeforeEach
    void open(@TempDir Path folder) throws SQLException {
        fence = new JdbcFence();
        threads = Executors.newCachedThreadPool();
        store = kind.open(folder);
        if (kind == TestStore.Kind.SQLITE) {
            // The fence creates its own table in SQLite.
            try (Statement s = store.sql().createStatement()) {
                s.execute("PRAGMA journal_mode = WAL");
            }
        } else {
            store.change(Ddl.createTable(kind.name().toLowerCase(Locale.ROOT) + ".sql", "mortise_fence"));
        }
        store.change("CREATE TABLE account (cents bigint NOT NULL)");
        store.change("INSERT INTO account VALUES (0)");
    }

    @AfterEach
    void close() throws Exception {
        threads.shutdownNow();
        store.close();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void severalProcessesCanCreateTheTableAtOnce(boolean autoCommit) throws Exception {
        store.change("DROP TABLE IF EXISTS mortise_fence");
        DataSource source = (DataSource) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {DataSource.class}, (proxy, method, arguments) -> {
                    Connection connection = begin(Connection.TRANSACTION_READ_COMMITTED);
                    connection.setAutoCommit(autoCommit);
                    return connection;
                });
        Callable<Boolean> create = () -> {
            fence.createTable(source);
            return true;
        };
        for (Future<Boolean> created : threads.invokeAll(Collections.nCopies(4, create))) {
            assertThat(created.get()).isTrue();
        }
        store.change("INSERT INTO mortise_fence VALUES ('a', 7)");
        fence.createTable(source);

        Connection late = begin(Connection.TRANSACTION_READ_COMMITTED);
        assertThatThrownBy(() -> fence.check(late, "a", 6)).isInstanceOf(StaleTokenException.class);
        late.rollback();
    }

    private Connection begin(int isolation) throws SQLException {
        Connection connection = store.sql();
        if (kind == TestStore.Kind.SQLITE) {
            try (Statement s = connection.createStatement()) {
                s.execute("PRAGMA busy_timeout = 20000");
            }
        }
        connection.setTransactionIsolation(isolation);
        connection.setAutoCommit(false);
        return connection;
    }

    private static long cents(Connection c) throws SQLException {
        try (Statement s = c.createStatement();
                ResultSet rows = s.executeQuery("SELECT cents FROM account")) {
            rows.next();
            return rows.getLong(1);
        }
    }

    /** Asserts that the error is a conflict, after which the application must run its transaction again. */
    private void assertConflict(SQLException e) {
        switch (kind) {
            case SQLITE -> throw new AssertionError("SQLite has one writer, and therefore no conflicts", e);
            case POSTGRESQL -> assertThat(e.getSQLState()).isEqualTo("40001");
            default -> {
                if (!"40001".equals(e.getSQLState())) {
                    assertThat(e.getErrorCode()).as(e.toString()).isIn(1205, 1020, 50200, 90131);
                }
            }
        }
    }

    /** Returns once a check that has just been submitted is blocked, as far as the database shows that. */
    private void awaitBlockedCheck() {
        if (kind == TestStore.Kind.POSTGRESQL) {
            await().until(() -> store.number("SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
                            + " AND query LIKE '%mortise_fence%'")
                    > 0);
        } else {
            long start = System.nanoTime();
            await().until(() -> System.nanoTime() - start > 300_000_000L);
        }
    }

    /** An equal or newer token passes, and an older one fails. A token is recorded only if its transaction commits. */
    @ParameterizedTest
    @MethodSource("isolations")
    void onlyCurrentTokensPass(int isolation) throws SQLException {
        try (Connection c = begin(isolation)) {
            for (String resource : List.of("a", "A", "a ", "a\0", "\ud83d\ude00", "%20", "a\\", "a'")) {
                fence.check(c, resource, 5);
                fence.check(c, resource, 5);
                fence.check(c, resource, 6);
                assertThatThrownBy(() -> fence.check(c, resource, 5))
                        .isInstanceOfSatisfying(
                                StaleTokenException.class,
                                e -> assertThat(e.newest()).isEqualTo(6));
            }
            fence.check(c, "b", 1);
            c.commit();
            fence.check(c, "a", Long.MAX_VALUE);
            assertThatThrownBy(() -> fence.check(c, "a", Long.MAX_VALUE - 1)).isInstanceOf(StaleTokenException.class);
            c.rollback();
            fence.check(c, "a", 7);
            assertThat(c.getAutoCommit()).isFalse();
            c.rollback();
        }
    }

    /**
     * After a check, a newer holder waits and then sees the older holder's writes. The older token is then rejected.
     */
    @ParameterizedTest
    @MethodSource("isolations")
    void noOvertaking(int isolation) throws Exception {
        try (Connection first = begin(Connection.TRANSACTION_READ_COMMITTED)) {
            fence.check(first, "account", 1);
            first.commit();
        }
        try (Connection old = begin(isolation);
                Connection now = begin(isolation)) {
            fence.check(old, "account", 1);
            Future<Long> newer = threads.submit(() -> {
                for (int tries = 1; ; tries++) {
                    try {
                        fence.check(now, "account", 2);
                        long seen = cents(now);
                        now.commit();
                        if (kind == TestStore.Kind.POSTGRESQL) {
                            assertThat(tries).isEqualTo(isolation == Connection.TRANSACTION_READ_COMMITTED ? 1 : 2);
                        }
                        return seen;
                    } catch (SQLException e) {
                        assertConflict(e);
                        now.rollback();
                    }
                }
            });
            awaitBlockedCheck();
            assertThat(newer).isNotDone();
            try (Statement s = old.createStatement()) {
                s.executeUpdate("UPDATE account SET cents = 7");
            }
            old.commit();
            assertThat(newer.get(20, TimeUnit.SECONDS)).isEqualTo(7);
            assertThatThrownBy(() -> fence.check(old, "account", 1)).isInstanceOf(StaleTokenException.class);
            old.rollback();
        }
    }

    @ParameterizedTest
    @MethodSource("isolations")
    void readsPassInAnyOrderUntilALaterWrite(int isolation) throws SQLException {
        try (Connection c = begin(isolation)) {
            fence.checkRead(c, "a", 3);
            fence.checkWrite(c, "a", 4);
            fence.checkRead(c, "a", 4);
            fence.checkRead(c, "a", 7);
            fence.checkRead(c, "a", 5);
            c.commit();
            assertThatThrownBy(() -> fence.checkRead(c, "a", 3)).isInstanceOf(StaleTokenException.class);
            assertThatThrownBy(() -> fence.checkWrite(c, "a", 6)).isInstanceOf(StaleTokenException.class);
            fence.checkRead(c, "a", 5);
            fence.checkWrite(c, "a", 8);
            assertThatThrownBy(() -> fence.checkRead(c, "a", 7)).isInstanceOf(StaleTokenException.class);
            fence.checkWrite(c, "%".repeat(500), 1);
            assertThatThrownBy(() -> fence.checkRead(c, "x".repeat(501), 1)).hasMessageContaining("500 bytes");
            c.rollback();
        }
    }

    /** The first check stays open while the second is made. Once the first commits, the second is stale. */
    @ParameterizedTest
    @MethodSource("isolations")
    void aReaderAndAWriterNeverBothPassOutOfOrder(int isolation) throws Exception {
        for (boolean readFirst : List.of(true, false)) {
            String resource = "r" + readFirst;
            try (Connection newer = begin(isolation);
                    Connection older = begin(isolation)) {
                fence.checkWrite(newer, resource, 1);
                newer.commit();
                check(newer, resource, 3, readFirst);
                Future<?> stale = threads.submit(() -> {
                    try {
                        check(older, resource, 2, !readFirst);
                    } catch (SQLException e) {
                        assertConflict(e);
                        older.rollback();
                        check(older, resource, 2, !readFirst);
                    }
                    return null;
                });
                awaitBlockedCheck();
                newer.commit();
                assertThatThrownBy(() -> stale.get(20, TimeUnit.SECONDS)).hasCauseInstanceOf(StaleTokenException.class);
                older.rollback();
            }
        }
    }

    private void check(Connection c, String resource, long token, boolean read) throws SQLException {
        if (read) {
            fence.checkRead(c, resource, token);
        } else {
            fence.checkWrite(c, resource, token);
        }
    }

    /** Concurrent transactions commit in token order, even on a resource that has no row yet. */
    @ParameterizedTest
    @MethodSource("isolations")
    void races(int isolation) throws Exception {
        List<Long> committed = Collections.synchronizedList(new ArrayList<>());
        List<Future<?>> all = new ArrayList<>();
        for (int t = 0; t < 4; t++) {
            int thread = t;
            all.add(threads.submit(() -> {
                try (Connection c = begin(isolation)) {
                    for (long i = 1; i <= 40; i++) {
                        long token = i * 4 + thread;
                        try {
                            fence.check(c, "account", token);
                            try (Statement s = c.createStatement()) {
                                s.executeUpdate("UPDATE account SET cents = " + token);
                            }
                            committed.add(token);
                            c.commit();
                        } catch (StaleTokenException e) {
                            c.rollback();
                        } catch (SQLException e) {
                            assertConflict(e);
                            committed.remove(token);
                            c.rollback();
                        }
                    }
                }
                return null;
            }));
        }
        for (Future<?> each : all) {
            each.get(60, TimeUnit.SECONDS);
        }
        assertThat(committed).isNotEmpty().isSorted();
        assertThat(store.number("SELECT cents FROM account")).isEqualTo(committed.get(committed.size() - 1));
    }

    /** The levels with one snapshot for the whole transaction. H2's SNAPSHOT is 6. */
    IntStream snapshots() {
        return kind == TestStore.Kind.H2
                ? IntStream.of(6, Connection.TRANSACTION_SERIALIZABLE)
                : IntStream.of(
                        kind == TestStore.Kind.SQLITE
                                ? Connection.TRANSACTION_SERIALIZABLE
                                : Connection.TRANSACTION_REPEATABLE_READ);
    }

    private void deposit(Connection c, String access, String resource, long token) throws SQLException {
        if (access.equals("exclusive")) {
            fence.check(c, resource, token);
        } else {
            fence.checkWrite(c, resource, token);
        }
        try (Statement s = c.createStatement()) {
            s.executeUpdate("UPDATE account SET cents = " + (cents(c) + 1));
        }
        c.commit();
    }

    /** The missed commit is the resource's first, a lease's first, its second or its third. */
    @ParameterizedTest
    @MethodSource("snapshots")
    void aSnapshotFromBeforeAnotherHoldersCommitIsAConflict(int isolation) throws SQLException {
        try (Connection other = begin(Connection.TRANSACTION_READ_COMMITTED);
                Connection late = begin(isolation)) {
            for (String access : List.of("exclusive", "write", "read")) {
                String resource = access + "%".repeat(access.equals("exclusive") ? 503 : 0);
                for (long token : new long[] {1, 5, 5, 5}) {
                    long before = cents(late);
                    deposit(other, access, resource, token);
                    assertThatThrownBy(() -> checkAs(access, late, resource))
                            .as("%s after %d", access, token)
                            .isInstanceOfSatisfying(SQLException.class, e -> {
                                if (kind != TestStore.Kind.SQLITE) {
                                    assertConflict(e);
                                }
                            });
                    late.rollback();

                    assertThat(cents(late)).isEqualTo(before + 1);
                    checkAs(access, late, resource);
                    checkAs(access, late, resource);
                    late.rollback();
                }
            }
        }
    }

    private void checkAs(String access, Connection c, String resource) throws SQLException {
        if (access.equals("exclusive")) {
            fence.check(c, resource, 9);
        } else {
            check(c, resource, 9, access.equals("read"));
        }
    }

    /** An application may rely on a later locking read to precede its snapshot. */
    @Test
    void aFirstCheckTakesNoSnapshotOnInnoDb() throws SQLException {
        try (Connection c = begin(Connection.TRANSACTION_REPEATABLE_READ)) {
            fence.check(c, "account", 2);
            if (kind == TestStore.Kind.MARIADB || kind == TestStore.Kind.MYSQL) {
                store.change("UPDATE account SET cents = 3");
                assertThat(cents(c)).isEqualTo(3);
            }
            c.commit();
        }
        assertThat(store.number("SELECT count(*) FROM mortise_fence")).isOne();
    }

    /** Creating the table could commit the transaction, so the check fails without it, except in SQLite. */
    @Test
    void withoutTheTable() throws SQLException {
        store.change("DROP TABLE IF EXISTS mortise_fence");
        try (Connection c = begin(Connection.TRANSACTION_READ_COMMITTED);
                Statement s = c.createStatement()) {
            s.executeUpdate("UPDATE account SET cents = 1");
            if (kind == TestStore.Kind.SQLITE) {
                fence.check(c, "account", 1);
            } else {
                assertThatThrownBy(() -> fence.check(c, "account", 1))
                        .isInstanceOf(SQLException.class)
                        .satisfies(
                                e -> assertThat(String.valueOf(e.getMessage()).toLowerCase(Locale.ROOT))
                                        .contains("mortise_fence"));
            }
            c.rollback();
        }
        assertThat(store.number("SELECT cents FROM account")).isZero();
    }
}
