package dev.mortise.lock.jdbc;

import dev.mortise.lock.tck.testing.StoreTck;
import java.io.IOException;
import java.sql.SQLException;

/** Runs the kit on PostgreSQL with strategy {@code table}. */
class PostgresTckTest extends StoreTck {
    @Override
    protected TableStore store() throws IOException, SQLException {
        return TableStore.of(
                "PostgreSQL, strategy table",
                environment -> new PostgresServer(environment),
                (server, port) -> new PostgresStore(server, port, "table"));
    }
}
