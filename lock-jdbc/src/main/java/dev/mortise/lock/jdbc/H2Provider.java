package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.H2Url.SCHEME;

import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.StoreUri;
import java.util.List;
import java.util.Map;

/** Opens locks in an H2 database: {@code jdbc:h2:tcp://host/database}. Found by its scheme; not for users. */
public final class H2Provider implements BackendProvider {

    private static final Option<String> STRATEGY = Option.choice(
            "strategy",
            StoredLayout.TABLE,
            List.of(StoredLayout.TABLE),
            "How locks are stored: table (a row that expires by the database's clock).");

    private static final Option<String> SCHEMA = Option.text(
            "schema", "", "The schema of the table, if not PUBLIC; the same for all clients that share locks.");

    private static final Option<String> USER = Option.text("user", "", "Database user name.");

    private static final Option<String> PASSWORD = Option.secret("password", "Database password.");

    /** For {@link java.util.ServiceLoader}. */
    public H2Provider() {}

    @Override
    public Map<String, Guarantees> schemes() {
        return Map.of(SCHEME, H2Dialect.GUARANTEES);
    }

    @Override
    public List<Option<?>> options() {
        return List.of(STRATEGY, SCHEMA, LockTable.NAME, LockTable.CREATE, USER, PASSWORD);
    }

    @Override
    public LockBackend open(StoreUri uri, BackendContext context) {
        if (!uri.scheme().equals(SCHEME)) {
            throw new IllegalArgumentException("scheme " + uri.scheme() + " is not supported; expected " + SCHEME);
        }
        String schema = uri.get(SCHEMA);
        return TableBackend.open(
                new H2Dialect(
                        new H2Url(uri, context.callTimeout()), schema.isEmpty() ? null : schema, LockTable.of(uri)),
                context);
    }
}
