package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.zaxxer.hikari.HikariDataSource;
import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.apache.commons.dbcp2.BasicDataSource;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;
import org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.DefaultTransactionDefinition;

/** {@link JdbcFence} ends only its own transaction, and has committed exactly if it returns. */
class FenceOwnershipTest {
    private static final String DEBIT = "UPDATE account SET cents = cents - 10 WHERE id = 1";
    private static final String CREDIT = "UPDATE account SET cents = cents + 10 WHERE id = 2";
    private static final String IMMEDIATE = "?transaction_mode=IMMEDIATE";

    @AutoClose
    private final Resources resources = new Resources();

    private final JdbcFence fence = new JdbcFence();
    private final LockClient locks =
            resources.add(LockClient.builder(new InMemoryBackend()).build());
    private final Lease lease = locks.lock("a").acquire();
    private final HikariDataSource pool = new HikariDataSource();

    @TempDir
    Path folder;

    private TestStore store;

    FenceOwnershipTest() throws InterruptedException {}

    static Stream<Arguments> databases() {
        return Stream.concat(
                FenceIsolationTest.kinds().map(kind -> Arguments.of(kind, "")),
                Stream.of(IMMEDIATE, IMMEDIATE + "&journal_mode=WAL", "?journal_mode=MEMORY")
                        .map(options -> Arguments.of(TestStore.Kind.SQLITE, options)));
    }

    private void start(TestStore.Kind kind, String options) throws SQLException {
        store = resources.add(kind.open(folder));
        store.change("CREATE TABLE account (id int PRIMARY KEY, cents bigint NOT NULL)");
        store.change("INSERT INTO account VALUES (1, 100), (2, 0)");
        pool.setJdbcUrl(store.adminUrl() + options);
        pool.setMaximumPoolSize(1);
        resources.add(pool);
    }

    private static int run(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            statement.execute(sql);
            return 1;
        }
    }

    private int credit(DataSource source) throws SQLException {
        return fence.transaction(source, lease, c -> run(c, CREDIT));
    }

    private List<Long> balances() throws SQLException {
        return List.of(
                store.number("SELECT cents FROM account WHERE id = 1"),
                store.number("SELECT cents FROM account WHERE id = 2"));
    }

    @ParameterizedTest
    @MethodSource("databases")
    void theCallersTransactionIsRefusedAndStaysWhole(TestStore.Kind kind, String options) throws Exception {
        start(kind, options);
        fence.createTable(pool);
        var manager = new DataSourceTransactionManager(pool);
        DataSource aware = new TransactionAwareDataSourceProxy(pool);
        for (DataSource source : List.of(aware, new LazyConnectionDataSourceProxy(aware))) {
            TransactionStatus caller = manager.getTransaction(new DefaultTransactionDefinition());
            try {
                new JdbcTemplate(pool).update(DEBIT);
                assertThatIllegalStateException()
                        .isThrownBy(() -> credit(source))
                        .withMessageContaining("check");
                assertThatIllegalStateException().isThrownBy(() -> fence.createTable(source));
                try (Connection joined = aware.getConnection()) {
                    fence.check(joined, lease.name(), lease.token());
                    run(joined, CREDIT);
                }
                if (source != aware) {
                    caller.setRollbackOnly();
                }
            } finally {
                manager.commit(caller);
            }
            assertThat(balances()).containsExactly(90L, 10L);
        }
    }

    @ParameterizedTest
    @MethodSource("databases")
    void aTransactionWithoutAStatementWorks(TestStore.Kind kind, String options) throws Exception {
        start(kind, options);
        assertThat(new JdbcTemplate(pool).update(DEBIT)).isOne();
        var manager = new DataSourceTransactionManager(pool);
        DataSource aware = new TransactionAwareDataSourceProxy(pool);
        TransactionStatus caller = manager.getTransaction(new DefaultTransactionDefinition());
        try {
            credit(aware);
            fence.createTable(aware);
            credit(aware);
            new JdbcTemplate(pool).update(DEBIT);
        } finally {
            manager.rollback(caller);
        }
        assertThat(balances()).containsExactly(90L, 20L);
    }

    @ParameterizedTest
    @MethodSource("databases")
    void aSharedConnectionIsRefusedOnlyWhileItHasWork(TestStore.Kind kind, String options) throws Exception {
        start(kind, options);
        try (Connection only = DriverManager.getConnection(pool.getJdbcUrl())) {
            only.setAutoCommit(false);
            DataSource shared = new SingleConnectionDataSource(only, true);
            credit(shared);
            run(only, DEBIT);
            assertThatIllegalStateException().isThrownBy(() -> credit(shared));
            only.rollback();
            if (kind != TestStore.Kind.H2 && kind != TestStore.Kind.SQLITE) {
                run(only, "SELECT * FROM account");
                assertThatIllegalStateException().isThrownBy(() -> credit(shared));
            }
        }
        assertThat(balances()).containsExactly(100L, 10L);
    }

    /** Each pool has one connection, so the fence must not need a second. */
    @ParameterizedTest
    @MethodSource("databases")
    void aTransactionThatThePoolBeganWorks(TestStore.Kind kind, String options) throws Exception {
        start(kind, options);
        String query = "SELECT count(*) FROM account";
        pool.setAutoCommit(false);
        pool.setConnectionInitSql(query);
        pool.setConnectionTestQuery(query);
        credit(new TransactionAwareDataSourceProxy(pool));
        credit(pool);
        pool.close();
        try (BasicDataSource dbcp = new BasicDataSource()) {
            dbcp.setUrl(pool.getJdbcUrl());
            dbcp.setMaxTotal(1);
            dbcp.setDefaultAutoCommit(false);
            dbcp.setValidationQuery(query);
            fence.createTable(dbcp);
            credit(dbcp);
        }
        var tomcat = new org.apache.tomcat.jdbc.pool.DataSource();
        resources.add(tomcat::close);
        tomcat.setUrl(pool.getJdbcUrl());
        tomcat.setDriverClassName(
                DriverManager.getDriver(pool.getJdbcUrl()).getClass().getName());
        tomcat.setInitialSize(1);
        tomcat.setMinIdle(1);
        tomcat.setMaxIdle(1);
        tomcat.setMaxActive(1);
        tomcat.setDefaultAutoCommit(false);
        // This pool does not end the transaction of a returned connection.
        new JdbcTemplate(tomcat).execute(query);
        credit(tomcat);
        tomcat.close();
        assertThat(balances()).containsExactly(100L, 40L);
    }

    @ParameterizedTest
    @CsvSource({"true,true", "true,false", "false,true", "false,false"})
    void creatingTheTableKeepsThePoolsSearchPath(boolean beforehand, boolean proxied) throws Exception {
        start(TestStore.Kind.POSTGRESQL, "");
        String other = ((PostgresStore) store).schema + "_other";
        store.change("CREATE SCHEMA " + other);
        store.change("CREATE TABLE " + other + ".account AS SELECT * FROM account");
        pool.setAutoCommit(false);
        pool.setConnectionInitSql("SET search_path = " + other);
        DataSource source = proxied ? new TransactionAwareDataSourceProxy(pool) : pool;
        if (beforehand) {
            fence.createTable(source);
        }
        credit(source);
        assertThat(balances()).containsExactly(100L, 0L);
        assertThat(store.number("SELECT sum(cents) FROM " + other + ".account")).isEqualTo(110);
    }

    @ParameterizedTest
    @ValueSource(strings = {"BEGIN IMMEDIATE", "BEGIN; SELECT * FROM account"})
    void aBusyBeginOrCommitBooksNothingAndSpoilsNoConnection(String blocker) throws Exception {
        start(TestStore.Kind.SQLITE, IMMEDIATE + "&busy_timeout=20");
        credit(pool);
        try (Connection other = DriverManager.getConnection(store.adminUrl())) {
            for (String sql : blocker.split("; ", -1)) {
                run(other, sql);
            }
            assertThatThrownBy(() -> credit(pool)).hasMessageContaining("SQLITE_BUSY");
        }
        new JdbcTemplate(pool).update(DEBIT);
        assertThat(balances()).containsExactly(90L, 10L);
        credit(pool);
        assertThat(balances()).containsExactly(90L, 20L);
    }

    @Test
    void aConnectionThatTheApplicationsBusyBeginSpoiledStillGetsATransaction() throws Exception {
        start(TestStore.Kind.SQLITE, IMMEDIATE + "&busy_timeout=20");
        try (Connection spoiled = pool.getConnection();
                Connection other = DriverManager.getConnection(store.adminUrl())) {
            run(other, "BEGIN IMMEDIATE");
            assertThatThrownBy(() -> spoiled.setAutoCommit(false)).hasMessageContaining("SQLITE_BUSY");
        }
        credit(pool);
        store.change(DEBIT);
        assertThat(balances()).containsExactly(90L, 10L);
    }

    /** Without a busy timeout, the driver's BEGIN after a commit or rollback often loses to another thread. */
    @Test
    void underContentionExactlyTheCallsThatReturnAreBooked() throws Exception {
        start(TestStore.Kind.SQLITE, IMMEDIATE + "&journal_mode=WAL&synchronous=OFF");
        pool.setConnectionInitSql("PRAGMA busy_timeout = 0");
        pool.setMaximumPoolSize(4);
        credit(pool);
        Callable<Integer> call = () -> {
            try {
                return credit(pool);
            } catch (SQLException e) {
                assertThat(e.getMessage()).contains("SQLITE_BUSY");
                return 0;
            }
        };
        long returned = 1;
        ExecutorService threads = Executors.newFixedThreadPool(4);
        try {
            for (Future<Integer> done : threads.invokeAll(Collections.nCopies(4000, call))) {
                returned += done.get();
            }
        } finally {
            threads.shutdownNow();
        }
        assertThat(balances()).containsExactly(100L, 10 * returned);
    }
}
