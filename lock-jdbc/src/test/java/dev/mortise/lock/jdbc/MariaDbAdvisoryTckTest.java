package dev.mortise.lock.jdbc;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;
import java.io.IOException;
import java.sql.SQLException;

/** Runs the kit on MariaDB with strategy {@code advisory}. */
class MariaDbAdvisoryTckTest extends StoreTck {
    @Override
    protected Store store() throws IOException, SQLException {
        return TableStore.of(
                "MariaDB, strategy advisory",
                environment -> new MariaDbServer(environment),
                (server, port) -> new MariaDbStore(server, port, "advisory"));
    }
}
