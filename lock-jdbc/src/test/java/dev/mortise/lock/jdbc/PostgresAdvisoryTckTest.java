package dev.mortise.lock.jdbc;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;
import java.io.IOException;
import java.sql.SQLException;

/** Runs the kit on PostgreSQL with strategy {@code advisory}. */
class PostgresAdvisoryTckTest extends StoreTck {
    @Override
    protected Store store() throws IOException, SQLException {
        return TableStore.of(
                "PostgreSQL, strategy advisory",
                environment -> new PostgresServer(environment),
                (server, port) -> new PostgresStore(server, port, "advisory"));
    }
}
