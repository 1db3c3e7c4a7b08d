package org.example.lock;

import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import com.zaxxer.hikari.pool.HikariPool.PoolInitializationException;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.StoreUri;
import java.util.List;
import java.util.Map;

/** Opens {@code sample://user:password@host:port/database}. A file in {@code META-INF/services} names this class. */
public final class SqlProvider implements BackendProvider {
    @Override
    public Map<String, Guarantees> schemes() {
        return Map.of("sample", SqlBackend.GUARANTEES);
    }

    @Override
    public List<Option<?>> options() {
        return List.of();
    }

    @Override
    public LockBackend open(StoreUri uri, BackendContext context) {
        // H2 reads the text after a semicolon as settings. One can be a password, so this error omits the URI.
        if (uri.path().contains(";")) {
            throw new IllegalArgumentException(
                    "the path must not contain ';': give only the database, as in sample://user:password@host:9092/database");
        }
        if (uri.hosts().size() != 1) {
            throw new IllegalArgumentException("give one server, as in sample://host:9092/database: " + uri);
        }
        // These timeouts free the threads of calls that have given up. HikariCP accepts no less than 250 ms.
        long timeoutMillis = Math.max(250, context.callTimeout().toMillis());
        HikariConfig config = new HikariConfig();
        config.setJdbcUrl("jdbc:h2:tcp://" + uri.hosts().get(0) + uri.path() + ";NETWORK_TIMEOUT=" + timeoutMillis);
        config.setConnectionTimeout(timeoutMillis);
        config.setUsername(uri.user().orElse(""));
        config.setPassword(uri.password().orElse(""));
        config.setMinimumIdle(1);
        config.setConnectionInitSql(SqlBackend.CREATE_TABLE);
        String store = uri.toString(); // It has no password.
        try {
            return new SqlBackend(new Requests(store, new HikariDataSource(config), context.callTimeout()), context);
        } catch (PoolInitializationException e) {
            throw new LockStoreException(
                    store, "connect: " + e.getMessage(), "check the server and the login", false, e);
        }
    }
}
