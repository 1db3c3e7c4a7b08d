package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.alibaba.druid.pool.DruidDataSource;
import com.mchange.v2.c3p0.ComboPooledDataSource;
import com.zaxxer.hikari.HikariDataSource;
import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import io.agroal.api.AgroalDataSource;
import io.agroal.api.configuration.supplier.AgroalDataSourceConfigurationSupplier;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Collections;
import java.util.List;
import java.util.Map;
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
import org.springframework.jdbc.datasource.DelegatingDataSource;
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
        assertRefusesTheCallersTransaction(pool);
    }

    /** Druid does not pass on a setter that changes nothing. */
    @ParameterizedTest
    @MethodSource("databases")
    void theCallersTransactionStaysWholeOverDruid(TestStore.Kind kind, String options) throws Exception {
        start(kind, options);
        assertRefusesTheCallersTransaction(otherPool("druid"));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "druid with a filter",
                "tomcat",
                "dbcp",
                "c3p0",
                "agroal",
                "unwrap throws",
                "unwrap self",
                "unwrap null"
            })
    void theCallersTransactionStaysWholeOverOtherPoolsAndWrappers(String type) throws Exception {
        start(TestStore.Kind.POSTGRESQL, "");
        DataSource other = otherPool(type);
        assertRefusesTheCallersTransaction(other);
        credit(other);
        credit(new TransactionAwareDataSourceProxy(other));
        assertThat(balances()).containsExactly(90L, 30L);
    }

    @Test
    void aLockDoesNotCommitTheWorkOnASharedConnectionOfDruid() throws Exception {
        start(TestStore.Kind.POSTGRESQL, "");
        try (Connection only = otherPool("druid").getConnection();
                LockClient client = LockClient.builder(JdbcLocks.table(
                                new SingleConnectionDataSource(only, true),
                                Map.of("schema", ((PostgresStore) store).schema)))
                        .build()) {
            only.setAutoCommit(false);
            run(only, DEBIT);
            assertThatThrownBy(() -> client.lock("n").tryAcquire())
                    .isInstanceOf(LockStoreException.class)
                    .hasMessageContaining("transaction open");
            only.rollback();
        }
        assertThat(balances()).containsExactly(100L, 0L);
    }

    @Test
    void aTransactionThatDruidBeganWorks() throws Exception {
        start(TestStore.Kind.POSTGRESQL, "");
        DruidDataSource druid = (DruidDataSource) otherPool("druid");
        druid.setDefaultAutoCommit(false);
        druid.setValidationQuery("SELECT 1");
        druid.setTestOnBorrow(true);
        druid.setMaxActive(1);
        credit(druid);
        credit(new TransactionAwareDataSourceProxy(druid));
        try (LockClient client = LockClient.builder(
                        JdbcLocks.table(druid, Map.of("schema", ((PostgresStore) store).schema)))
                .build()) {
            assertThat(client.lock("n").tryAcquire()).isPresent();
        }
        assertThat(balances()).containsExactly(100L, 20L);
    }

    @Test
    void theRefusalOfAPoolsTestQueryGivesAdviceThatWorks() throws Exception {
        start(TestStore.Kind.POSTGRESQL, "");
        BasicDataSource dbcp = (BasicDataSource) otherPool("dbcp");
        dbcp.setDefaultAutoCommit(false);
        dbcp.setValidationQuery("SELECT 1");
        var manager = new DataSourceTransactionManager(dbcp);
        TransactionStatus caller = manager.getTransaction(new DefaultTransactionDefinition());
        try {
            assertThatIllegalStateException()
                    .isThrownBy(() -> credit(new TransactionAwareDataSourceProxy(dbcp)))
                    .withMessageContaining("pass the pool itself");
            credit(dbcp);
        } finally {
            manager.rollback(caller);
        }
        assertThat(balances()).containsExactly(100L, 10L);
    }

    /** Each pool has its default settings. */
    private DataSource otherPool(String type) throws SQLException {
        String url = pool.getJdbcUrl();
        switch (type) {
            case "druid", "druid with a filter" -> {
                DruidDataSource druid = resources.add(new DruidDataSource());
                druid.setUrl(url);
                druid.setFilters(type.equals("druid") ? "" : "stat");
                return druid;
            }
            case "tomcat" -> {
                var tomcat = new org.apache.tomcat.jdbc.pool.DataSource();
                resources.add(tomcat::close);
                tomcat.setUrl(url);
                tomcat.setDriverClassName("org.postgresql.Driver");
                return tomcat;
            }
            case "dbcp" -> {
                BasicDataSource dbcp = resources.add(new BasicDataSource());
                dbcp.setUrl(url);
                return dbcp;
            }
            case "c3p0" -> {
                ComboPooledDataSource c3p0 = new ComboPooledDataSource();
                resources.add(c3p0::close);
                c3p0.setJdbcUrl(url);
                return c3p0;
            }
            case "agroal" -> {
                return resources.add(AgroalDataSource.from(new AgroalDataSourceConfigurationSupplier()
                        .connectionPoolConfiguration(settings ->
                                settings.maxSize(2).connectionFactoryConfiguration(factory -> factory.jdbcUrl(url)))));
            }
            default -> {
                return new DelegatingDataSource(pool) {
                    @Override
                    public Connection getConnection() throws SQLException {
                        return opaque(super.getConnection(), type);
                    }
                };
            }
        }
    }

    private static Connection opaque(Connection target, String type) {
        return (Connection) Proxy.newProxyInstance(
                FenceOwnershipTest.class.getClassLoader(),
                new Class<?>[] {Connection.class},
                (self, method, arguments) -> {
                    if (method.getName().equals("unwrap")) {
                        if (type.equals("unwrap throws")) {
                            throw new SQLException("not a wrapper");
                        }
                        return type.equals("unwrap self") ? self : null;
                    }
                    try {
                        return method.invoke(target, arguments);
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                });
    }

    private void assertRefusesTheCallersTransaction(DataSource pool) throws SQLException {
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
