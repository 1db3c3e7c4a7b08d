package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.acquire;
import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.jdbc.internal.connection.MinimalDataSource;
import dev.mortise.lock.spi.LockBackend;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import javax.sql.DataSource;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Two applications of one server, which share Mortise's jars, and so its threads. */
class JndiProxyTest {
    @TempDir
    private Path folder;

    @AutoClose
    private final URLClassLoader shop = application("shop");

    @AutoClose
    private final URLClassLoader billing = application("billing");

    /** Like a JNDI lookup, it finds the database of the application whose class loader the thread has. */
    private final DataSource proxy = new MinimalDataSource() {
        @Override
        public Connection getConnection() throws SQLException {
            return DriverManager.getConnection(url(Thread.currentThread().getContextClassLoader()));
        }
    };

    private static URLClassLoader application(String name) {
        return new URLClassLoader(name, new URL[0], JndiProxyTest.class.getClassLoader());
    }

    private String url(ClassLoader application) {
        return "jdbc:h2:" + folder.resolve(application.getName());
    }

    private static <T> T in(ClassLoader application, Callable<T> work) throws Exception {
        ClassLoader before = Thread.currentThread().getContextClassLoader();
        Thread.currentThread().setContextClassLoader(application);
        try {
            return work.call();
        } finally {
            Thread.currentThread().setContextClassLoader(before);
        }
    }

    private static List<String> names(LockBackend client) {
        return List.copyOf(client.holders("", 10).keySet());
    }

    @Test
    void aClientAlwaysUsesTheDatabaseOfTheApplicationThatOpenedIt() throws Exception {
        try (Connection keepsShopOpen = DriverManager.getConnection(url(shop));
                Connection keepsBillingOpen = DriverManager.getConnection(url(billing));
                LockBackend shopsOwn = direct(shop);
                LockBackend billingsOwn = direct(billing);
                LockBackend ofShop = in(shop, () -> JdbcLocks.table(proxy, Map.of()));
                LockBackend ofBilling = in(billing, () -> JdbcLocks.table(proxy, Map.of()))) {
            for (ClassLoader caller : List.of(shop, billing)) {
                in(caller, () -> granted(ofShop, claim("order of " + caller.getName())));
                in(caller, () -> granted(ofBilling, claim("bill of " + caller.getName())));
            }

            assertThat(names(shopsOwn)).containsExactlyInAnyOrder("order of shop", "order of billing");
            assertThat(names(billingsOwn)).containsExactlyInAnyOrder("bill of shop", "bill of billing");
            assertThat(acquire(shopsOwn, claim("order of billing"))).isEmpty();
        }
    }

    /** A client that needs no lookup. */
    private LockBackend direct(ClassLoader application) {
        DataSource source = new MinimalDataSource() {
            @Override
            public Connection getConnection() throws SQLException {
                return DriverManager.getConnection(url(application));
            }
        };
        return JdbcLocks.table(source, Map.of());
    }
}
