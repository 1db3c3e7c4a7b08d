package dev.mortise.lock.jdbc;

import dev.mortise.lock.tck.testing.StoreTck;
import java.io.IOException;
import java.sql.SQLException;

/** Runs the kit on MariaDB with strategy {@code table}. */
class MariaDbTckTest extends StoreTck {
    @Override
    protected TableStore store() throws IOException, SQLException {
        return TableStore.of(
                "MariaDB, strategy table",
                environment -> new MariaDbServer(environment),
                (server, port) -> new MariaDbStore(server, port, "table"));
    }
}
