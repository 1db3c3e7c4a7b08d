package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Late writes and late reads are refused by the resource itself. */
class JdbcFenceTest extends StoreSuite<SqliteStore> {
    private final JdbcFence fence = new JdbcFence();
    private String url;

    @BeforeEach
    void open(@TempDir Path folder) throws SQLException {
        store = new SqliteStore(folder);
        url = "jdbc:sqlite:" + folder.resolve("app.db");
        try (Connection c = DriverManager.getConnection(url);
                Statement s = c.createStatement()) {
            s.execute("PRAGMA journal_mode = WAL");
            s.execute("CREATE TABLE account (id INTEGER PRIMARY KEY, cents INTEGER NOT NULL)");
            s.execute("INSERT INTO account VALUES (1, 100)");
        }
    }

    private Connection begin() throws SQLException {
        Connection connection = DriverManager.getConnection(url);
        connection.setAutoCommit(false);
        return connection;
    }

    private static long cents(Connection c) throws SQLException {
        try (Statement s = c.createStatement();
                ResultSet rows = s.executeQuery("SELECT cents FROM account")) {
            return rows.getLong(1);
        }
    }

    private static void write(Connection c, long cents) throws SQLException {
        try (Statement s = c.createStatement()) {
            s.executeUpdate("UPDATE account SET cents = " + cents);
        }
    }

    /** The fence rejects a holder that continues after its lease has expired and a newer holder has passed. */
    @Test
    void lateWriteAndLateReadAreRefused() throws Exception {
        LockBackend locks = store.client();
        Grant old = granted(locks, claim("account"));
        store.expire("account");
        Grant now = granted(locks, claim("account"));
        try (Connection c = begin()) {
            fence.check(c, "account", now.token());
            write(c, cents(c) + 5);
            c.commit();
        }
        try (Connection c = begin()) {
            assertThatThrownBy(() -> fence.check(c, "account", old.token()))
                    .isInstanceOfSatisfying(StaleTokenException.class, e -> {
                        assertThat(e.resource()).isEqualTo("account");
                        assertThat(e.token()).isEqualTo(old.token());
                        assertThat(e.newest()).isEqualTo(now.token());
                    })
                    .hasMessageContaining("account")
                    .hasMessageContaining(String.valueOf(old.token()))
                    .hasMessageContaining(String.valueOf(now.token()));
            c.rollback();
        }
        try (Connection c = begin()) {
            fence.check(c, "account", now.token());
            assertThat(cents(c)).isEqualTo(105);
            c.rollback();
        }
    }

    /** A rolled back transaction leaves no token, even if it created the table. */
    @Test
    void rollbackLeavesNoTrace() throws SQLException {
        try (Connection c = begin()) {
            fence.check(c, "account", 9);
            c.rollback();
            fence.check(c, "account", 3);
            c.commit();
            fence.check(c, "account", 9);
            c.rollback();
            fence.check(c, "account", 4);
            c.commit();
        }
    }

    /** Concurrent first checks race to create the table. Each waits, or fails as busy and succeeds on a retry. */
    @Test
    void firstUse() throws Exception {
        List<Future<?>> all = new ArrayList<>();
        for (int t = 0; t < 4; t++) {
            long token = t + 1L;
            all.add(threads.submit(() -> {
                await().until(() -> {
                    try (Connection c = begin()) {
                        fence.check(c, "r" + token, token);
                        c.commit();
                        return true;
                    } catch (SQLException e) {
                        // After SQLITE_BUSY the caller retries the transaction, as for any other statement.
                        assertThat(e.getErrorCode()).isEqualTo(5);
                        return false;
                    }
                });
            }));
        }
        for (Future<?> each : all) {
            each.get(60, TimeUnit.SECONDS);
        }
    }

    /** Auto-commit is refused, because the check would not protect later statements. */
    @Test
    void autoCommitIsRefused() throws SQLException {
        try (Connection c = DriverManager.getConnection(url)) {
            assertThatThrownBy(() -> fence.check(c, "account", 1))
                    .isInstanceOf(IllegalStateException.class)
                    .hasMessageContaining("setAutoCommit(false)");
            c.setAutoCommit(false);
            fence.check(c, "account", 1);
            assertThat(c.getAutoCommit()).isFalse();
            assertThat(c.isClosed()).isFalse();
            c.rollback();
        }
    }

    @Test
    void badArguments() throws SQLException {
        try (Connection c = begin()) {
            for (long token : new long[] {0, -1, Long.MIN_VALUE}) {
                assertThatThrownBy(() -> fence.check(c, "account", token))
                        .isInstanceOf(IllegalArgumentException.class)
                        .hasMessageContaining("token");
            }
            for (String resource : List.of("", "\ud83d", "a".repeat(513))) {
                assertThatThrownBy(() -> fence.check(c, resource, 1)).isInstanceOf(IllegalArgumentException.class);
            }
            c.rollback();
        }
    }

    /** An unsupported database is refused by its name, before any statement is sent. */
    @Test
    void otherDatabasesAreRefused() {
        DatabaseMetaData metaData = (DatabaseMetaData) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {DatabaseMetaData.class}, (self, method, arguments) -> {
                    assertThat(method.getName()).isEqualTo("getDatabaseProductName");
                    return "Oracle";
                });
        Connection other = (Connection) Proxy.newProxyInstance(
                getClass().getClassLoader(),
                new Class<?>[] {Connection.class},
                (self, method, arguments) -> switch (method.getName()) {
                    case "getAutoCommit" -> false;
                    case "getMetaData" -> metaData;
                    default -> throw new AssertionError(method);
                });
        assertThatThrownBy(() -> fence.check(other, "account", 1))
                .isInstanceOf(SQLFeatureNotSupportedException.class)
                .hasMessageContaining("Oracle");
    }
}
