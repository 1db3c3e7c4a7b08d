package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import com.zaxxer.hikari.HikariDataSource;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.jdbc.PostgresServer;
import java.io.IOException;
import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.postgresql.ds.PGSimpleDataSource;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.target.SingletonTargetSource;
import org.springframework.beans.factory.BeanCreationException;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.cloud.autoconfigure.RefreshAutoConfiguration;
import org.springframework.cloud.context.config.annotation.RefreshScope;
import org.springframework.cloud.context.refresh.ContextRefresher;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;
import org.springframework.jdbc.datasource.DelegatingDataSource;

/** {@code mortise.data-source} on a pool that Spring Cloud replaces at each refresh. */
@Thorough
class RefreshScopeTest extends Applications {
    @AutoClose
    private static final PostgresServer SERVER = new PostgresServer();

    @AutoClose
    private static final PostgresServer NEW_SERVER = new PostgresServer();

    private static final int DEPOSITS = 30;

    private record Login(String url, String password) {}

    private static final List<Login> LOGINS = new CopyOnWriteArrayList<>();
    private static final List<HikariDataSource> POOLS = new CopyOnWriteArrayList<>();

    public static class RecordingDriver extends org.postgresql.Driver {
        @Override
        public Connection connect(String url, Properties login) throws SQLException {
            LOGINS.add(new Login(url, login.getProperty("password")));
            return super.connect(url, login);
        }
    }

    public static class RecordingDataSource extends PGSimpleDataSource {
        private static final long serialVersionUID = 1;

        @Override
        public Connection getConnection(String user, String password) throws SQLException {
            LOGINS.add(new Login(getUrl(), password));
            return super.getConnection(user, password);
        }
    }

    /** How the pool's settings name its server. */
    enum Address {
        JDBC_URL,
        DATA_SOURCE_CLASS,
        /** HikariCP then ignores the URL. */
        DATA_SOURCE_CLASS_BESIDE_A_URL,
        /** The application gives the pool the driver's own {@code DataSource}. */
        DATA_SOURCE_OBJECT,
        /** The same behind Spring's wrapper. */
        WRAPPED_OBJECT
    }

    static class PoolBean {
        @Bean
        @RefreshScope
        @ConfigurationProperties("pool")
        HikariDataSource dataSource() {
            return newPool();
        }
    }

    static class WithBuffer extends PoolBean {
        @Bean
        @RefreshScope
        DisposableBean buffer(Account account) {
            return account::deposit;
        }
    }

    /** Its scope's proxy has only the interface. */
    static class InterfaceBean {
        @Bean
        @RefreshScope
        @ConfigurationProperties("pool")
        DataSource dataSource() {
            return newPool();
        }
    }

    static class ObjectBean {
        @Bean
        @RefreshScope
        @ConfigurationProperties("pool")
        HikariDataSource dataSource(Environment settings) {
            RecordingDataSource server = new RecordingDataSource();
            server.setUrl(settings.getRequiredProperty("server"));
            HikariDataSource pool = newPool();
            pool.setDataSource(
                    switch (settings.getProperty("wrapped", "no")) {
                        case "no" -> server;
                        case "opaque" -> ProxyFactory.getProxy(DataSource.class, new SingletonTargetSource(server));
                        default -> new DelegatingDataSource(server);
                    });
            return pool;
        }
    }

    private static HikariDataSource newPool() {
        HikariDataSource pool = new HikariDataSource();
        pool.setMaximumPoolSize(1);
        POOLS.add(pool);
        return pool;
    }

    /** The balance has connections of its own, so that only the lock depends on the pool. */
    @ImportAutoConfiguration({RefreshAutoConfiguration.class, AopAutoConfiguration.class, MortiseAutoConfiguration.class
    })
    static class Account {
        @Locked(name = "account")
        public void deposit() {
            SERVER.sql("UPDATE account SET balance = " + (balance() + 1));
        }
    }

    @TempDir
    private Path folder;

    private final Properties settings = new Properties();
    private Class<?> poolBean = PoolBean.class;

    @BeforeEach
    void createTheDatabases() throws IOException {
        for (PostgresServer server : List.of(SERVER, NEW_SERVER)) {
            server.sql(
                    "DROP TABLE IF EXISTS mortise_lock, account",
                    "DROP ROLE IF EXISTS app, successor",
                    "CREATE ROLE app LOGIN SUPERUSER PASSWORD 'first'");
        }
        SERVER.sql("CREATE TABLE account AS SELECT 0 AS balance");
        LOGINS.clear();
        POOLS.clear();
        set("mortise.data-source", "dataSource");
        set("mortise.options.call-timeout", "10s");
        set("mortise.options.lease", "60s");
        set("spring.main.banner-mode", "off");
        set("pool.username", "app");
        set("pool.password", "first");
    }

    private void set(String name, String value) throws IOException {
        settings.setProperty(name, value);
        try (Writer file = Files.newBufferedWriter(folder.resolve("application.properties"))) {
            settings.store(file, null);
        }
    }

    private void pointAt(PostgresServer server, Address address) throws IOException {
        if (address == Address.JDBC_URL) {
            set("pool.driver-class-name", RecordingDriver.class.getName());
            set("pool.jdbc-url", server.url());
            return;
        } else if (address == Address.DATA_SOURCE_OBJECT || address == Address.WRAPPED_OBJECT) {
            if (address == Address.WRAPPED_OBJECT) {
                set("wrapped", "true");
            }
            poolBean = ObjectBean.class;
            set("server", server.url());
            return;
        }
        set("pool.data-source-class-name", RecordingDataSource.class.getName());
        set("pool.data-source-properties.url", server.url());
        if (address == Address.DATA_SOURCE_CLASS_BESIDE_A_URL) {
            set("pool.jdbc-url", SERVER.url());
        }
    }

    private ConfigurableApplicationContext instance() {
        return own(new SpringApplicationBuilder(Account.class, poolBean)
                .web(WebApplicationType.NONE)
                .registerShutdownHook(false)
                .run("--spring.config.location="
                        + folder.resolve("application.properties").toUri()));
    }

    private static void refresh(ConfigurableApplicationContext instance) {
        assertThat(instance.getBean(ContextRefresher.class).refresh()).isNotEmpty();
    }

    private void rotate(ConfigurableApplicationContext instance, String password) throws IOException {
        SERVER.sql("ALTER ROLE app PASSWORD '" + password + "'");
        set("pool.password", password);
        refresh(instance);
    }

    private static void endTheSessions() {
        SERVER.sql("SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity WHERE usename <> 'test'");
    }

    private static int balance() {
        return Integer.parseInt(SERVER.text("SELECT balance FROM account"));
    }

    /** Lets the instances deposit at the same time. */
    private static void assertNoDepositIsLost(ConfigurableApplicationContext... instances) {
        int before = balance();
        Stream.of(instances)
                .map(instance -> CompletableFuture.runAsync(
                        () -> IntStream.range(0, DEPOSITS / instances.length)
                                .forEach(i -> instance.getBean(Account.class).deposit()),
                        task -> new Thread(task).start()))
                .toList()
                .forEach(CompletableFuture::join);
        assertThat(balance() - before).isEqualTo(DEPOSITS);
    }

    @ParameterizedTest
    @EnumSource(names = {"JDBC_URL", "DATA_SOURCE_CLASS", "DATA_SOURCE_OBJECT", "WRAPPED_OBJECT"})
    void theLocksFollowEachNewPassword(Address address) throws IOException {
        pointAt(SERVER, address);
        ConfigurableApplicationContext refreshed = instance();
        for (String password : List.of("second", "third")) {
            rotate(refreshed, password);
            endTheSessions();
            try (ConfigurableApplicationContext started = instance()) {
                assertNoDepositIsLost(refreshed, started);
            }
        }
    }

    /** As in the examples of HikariCP's manual. */
    @ParameterizedTest
    @EnumSource(names = {"JDBC_URL", "DATA_SOURCE_CLASS"})
    void theLocksFollowALoginInTheDriversProperties(Address address) throws IOException {
        settings.remove("pool.username");
        settings.remove("pool.password");
        set("pool.data-source-properties.user", "app");
        set("pool.data-source-properties.password", "first");
        pointAt(SERVER, address);
        ConfigurableApplicationContext refreshed = instance();
        SERVER.sql("CREATE ROLE successor LOGIN PASSWORD 'second' IN ROLE app", "ALTER ROLE app NOLOGIN");
        set("pool.data-source-properties.user", "successor");
        set("pool.data-source-properties.password", "second");
        refresh(refreshed);
        endTheSessions();

        assertNoDepositIsLost(refreshed, instance());
    }

    @ParameterizedTest
    @ValueSource(classes = {PoolBean.class, InterfaceBean.class})
    void theLocksFollowANewUser(Class<?> bean) throws IOException {
        poolBean = bean;
        pointAt(SERVER, Address.JDBC_URL);
        ConfigurableApplicationContext refreshed = instance();
        SERVER.sql("CREATE ROLE successor LOGIN PASSWORD 'second' IN ROLE app", "ALTER ROLE app NOLOGIN");
        set("pool.username", "successor");
        set("pool.password", "second");
        refresh(refreshed);
        endTheSessions();

        assertNoDepositIsLost(refreshed, instance());
        assertThat(log.containing("shares the connections")).isEmpty();
    }

    @Test
    void theLocksKeepTheLatestLoginWhileTheBeanCannotBeBuilt() throws IOException {
        pointAt(SERVER, Address.JDBC_URL);
        ConfigurableApplicationContext refreshed = instance();
        rotate(refreshed, "second");
        endTheSessions();
        ConfigurableApplicationContext other = instance();
        assertNoDepositIsLost(refreshed, other);

        set("pool.maximum-pool-size", "many");
        refresh(refreshed);
        assertThatThrownBy(refreshed.getBean("dataSource", DataSource.class)::getConnection)
                .isInstanceOf(BeanCreationException.class);
        endTheSessions();
        assertNoDepositIsLost(refreshed, other);

        set("pool.maximum-pool-size", "1");
        rotate(refreshed, "third");
        refresh(other);
        endTheSessions();
        assertNoDepositIsLost(refreshed, other);
    }

    @Test
    void aNewParameterOfTheUrlIsNoOtherDatabase() throws IOException {
        pointAt(SERVER, Address.JDBC_URL);
        ConfigurableApplicationContext refreshed = instance();
        set("pool.jdbc-url", SERVER.url() + "?ApplicationName=shop");
        rotate(refreshed, "second");
        endTheSessions();

        assertNoDepositIsLost(refreshed, instance());
    }

    @Test
    void aNewPropertyOfTheDriverIsNoOtherDatabase() throws IOException {
        pointAt(SERVER, Address.DATA_SOURCE_CLASS);
        ConfigurableApplicationContext refreshed = instance();
        set("pool.data-source-properties.socketTimeout", "30");
        rotate(refreshed, "second");
        endTheSessions();

        assertNoDepositIsLost(refreshed, instance());
    }

    @Test
    void aNewInnerDataSourceThatShowsNoUrlCountsAsAMove() throws IOException {
        pointAt(SERVER, Address.DATA_SOURCE_OBJECT);
        set("wrapped", "opaque");
        ConfigurableApplicationContext refreshed = instance();
        assertNoDepositIsLost(refreshed);
        move(refreshed, Address.DATA_SOURCE_OBJECT);

        assertThatThrownBy(refreshed.getBean(Account.class)::deposit)
                .hasMessageContainingAll("shows no URL", "Restart the application");
    }

    private void move(ConfigurableApplicationContext instance, Address address) throws IOException {
        NEW_SERVER.sql("ALTER ROLE app PASSWORD 'moved'");
        pointAt(NEW_SERVER, address);
        set("pool.password", "moved");
        refresh(instance);
    }

    @ParameterizedTest
    @EnumSource
    void afterAMoveLockCallsThrowUntilARestart(Address address) throws IOException {
        pointAt(SERVER, address);
        ConfigurableApplicationContext refreshed = instance();
        move(refreshed, address);
        Account stale = refreshed.getBean(Account.class);

        assertThatThrownBy(stale::deposit)
                .isInstanceOf(LockStoreException.class)
                .hasMessageContainingAll("another server or database", "Restart the application");
        endTheSessions();
        assertThatThrownBy(stale::deposit).hasMessageContaining("Restart the application");
        assertThat(balance()).isZero();

        refreshed.close();
        assertNoDepositIsLost(instance(), instance());
    }

    @Test
    void aBeanThatCannotBeBuiltAfterAMoveDoesNotBringTheOldServerBack() throws IOException {
        pointAt(SERVER, Address.JDBC_URL);
        ConfigurableApplicationContext refreshed = instance();
        move(refreshed, Address.JDBC_URL);
        Account stale = refreshed.getBean(Account.class);
        assertThatThrownBy(stale::deposit).hasMessageContaining("Restart the application");

        set("pool.maximum-pool-size", "many");
        refresh(refreshed);
        assertThatThrownBy(stale::deposit).hasMessageContaining("Restart the application");
        assertThat(balance()).isZero();
    }

    @ParameterizedTest
    @EnumSource
    void theNewPasswordNeverGoesToTheOldServer(Address address) throws IOException {
        pointAt(SERVER, address);
        set("mortise.options.call-timeout", "2s"); // The test waits for a call to fail.
        ConfigurableApplicationContext refreshed = instance();
        // A pool that has lost its last connection keeps logging in, also while it lends none.
        SERVER.sql("ALTER ROLE app NOLOGIN");
        endTheSessions();
        LOGINS.clear();
        await().until(() ->
                catchThrowable(() -> refreshed.getBean(LockClient.class).holder("account")) != null
                        && !LOGINS.isEmpty());

        move(refreshed, address);
        SERVER.sql("ALTER ROLE app LOGIN");
        await().until(() -> passwordsSentTo(SERVER).contains("moved")
                || SERVER.text("SELECT pid FROM pg_stat_activity WHERE usename = 'app'") != null);

        assertThat(passwordsSentTo(SERVER)).containsOnly("first");
    }

    private static List<String> passwordsSentTo(PostgresServer server) {
        return LOGINS.stream()
                .filter(login -> login.url().startsWith(server.url()))
                .map(Login::password)
                .toList();
    }

    @Test
    void rotationsLeaveNoPoolOrThreadBehind() throws IOException {
        Set<Thread> before = Thread.getAllStackTraces().keySet();
        pointAt(SERVER, Address.JDBC_URL);
        ConfigurableApplicationContext refreshed = instance();
        for (int i = 0; i < 4; i++) {
            rotate(refreshed, "password" + i);
            endTheSessions();
            assertNoDepositIsLost(refreshed);
        }
        assertThat(POOLS).hasSize(5).filteredOn(pool -> !pool.isClosed()).hasSize(1);
        // Each running pool has one, and the application has not used its latest.
        await().untilAsserted(() -> assertThat(threadsSince(before))
                .filteredOn(name -> name.contains("housekeeper"))
                .singleElement()
                .asString()
                .startsWith("mortise-dataSource"));

        refreshed.close();
        assertThat(POOLS).hasSize(5).allMatch(HikariDataSource::isClosed);
        await().untilAsserted(() -> {
            assertThat(threadsSince(before)).noneMatch(name -> name.matches("(mortise|HikariPool).*"));
            assertThat(SERVER.rows("SELECT pid FROM pg_stat_activity WHERE usename = 'app'"))
                    .isEmpty();
        });
    }

    /** Spring would never close a pool that is built after it has destroyed the scope. */
    @Test
    void aReleaseAtShutdownBuildsNoPool() throws IOException, InterruptedException {
        pointAt(SERVER, Address.JDBC_URL);
        ConfigurableApplicationContext stopped = instance();
        assertThat(stopped.getBean(LockClient.class).lock("account").tryAcquire())
                .isPresent();
        stopped.close();

        assertThat(POOLS).singleElement().matches(HikariDataSource::isClosed);
        assertThat(instance().getBean(LockClient.class).holder("account")).isEmpty();
    }

    @Test
    void aScopedBeanCanLockWhenItIsDestroyedAtShutdown() throws IOException {
        poolBean = WithBuffer.class;
        pointAt(SERVER, Address.JDBC_URL);
        ConfigurableApplicationContext stopped = instance();
        assertThat(stopped.getBean("scopedTarget.buffer")).isNotNull();
        stopped.close();

        assertThat(balance()).isOne();
        assertThat(POOLS).singleElement().matches(HikariDataSource::isClosed);
    }

    private static List<String> threadsSince(Set<Thread> before) {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> !before.contains(thread))
                .map(Thread::getName)
                .toList();
    }
}
