package dev.mortise.lock.jdbc;

import dev.mortise.lock.jdbc.internal.advisory.AdvisoryBackend;
import dev.mortise.lock.jdbc.internal.connection.ConnectionSource;
import dev.mortise.lock.jdbc.internal.postgres.PostgresAdvisoryDialect;
import dev.mortise.lock.jdbc.internal.postgres.PostgresDialect;
import dev.mortise.lock.jdbc.internal.postgres.PostgresUrl;
import dev.mortise.lock.jdbc.internal.sql.Dialect;
import dev.mortise.lock.jdbc.internal.sql.ProviderOptions;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.LockBackend;
import java.sql.Connection;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;

/** A test's own schema in a PostgreSQL server. */
final class PostgresStore extends ServerStore {
    private static final AtomicInteger SCHEMAS = new AtomicInteger();
    private static final AtomicInteger ROLES = new AtomicInteger();

    final PostgresServer server;
    final String schema;

    PostgresStore() {
        this(PostgresServer.shared());
    }

    PostgresStore(PostgresServer server) {
        this(server, "table");
    }

    PostgresStore(PostgresServer server, String strategy) {
        this(server, server.port(), strategy);
    }

    /** Clients connect to {@code port}, which may be a proxy's. */
    PostgresStore(PostgresServer server, int port, String strategy) {
        super(port, strategy);
        this.server = server;
        schema = "s" + SCHEMAS.incrementAndGet();
        server.sql("CREATE SCHEMA " + schema);
    }

    @Override
    BackendProvider provider() {
        return new PostgresProvider();
    }

    @Override
    String url() {
        return "jdbc:postgresql://127.0.0.1:" + port + "/postgres";
    }

    /** Creates a role that may use the schema and has these settings. Its password is its name. */
    String role(boolean mayCreate, String... settings) {
        String role = "r" + ROLES.incrementAndGet();
        server.sql(
                "CREATE ROLE " + role + " LOGIN PASSWORD '" + role + "'",
                "GRANT USAGE" + (mayCreate ? ", CREATE" : "") + " ON SCHEMA " + schema + " TO " + role);
        for (String setting : settings) {
            server.sql("ALTER ROLE " + role + " SET " + setting);
        }
        return role;
    }

    @Override
    List<String> arguments() {
        return List.of(url(), "strategy=" + strategy, "schema=" + schema, "user=test");
    }

    @Override
    String adminUrl() {
        return server.url() + "?user=test&currentSchema=" + schema;
    }

    @Override
    String now() {
        return "floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint";
    }

    /**
     * Locks the table, because renewals skip locked rows. A statement that waits for the table has already begun its
     * transaction. It times out after 250 ms, and is retried.
     */
    @Override
    String blockAll() {
        return "BEGIN; LOCK TABLE mortise_lock IN ACCESS EXCLUSIVE MODE";
    }

    @Override
    Dialect dialect(Duration callTimeout, UnaryOperator<Connection> wrapping) {
        return new PostgresDialect(source(callTimeout, wrapping), schema, TABLE);
    }

    @Override
    LockBackend advisory(BackendContext context, int sessions, UnaryOperator<Connection> wrapping) {
        return opened(AdvisoryBackend.open(
                new PostgresAdvisoryDialect(
                        source(context.callTimeout(), wrapping), schema, TABLE, context.callTimeout()),
                context,
                new ProviderOptions.AdvisoryLimits(sessions, ProviderOptions.ROW_SESSIONS)));
    }

    /** Returns a source of wrapped connections that the backend owns. */
    ConnectionSource source(Duration callTimeout, UnaryOperator<Connection> wrapping) {
        PostgresUrl url = new PostgresUrl(uri(), callTimeout);
        return source(url.store(), url::connect, wrapping);
    }
}
