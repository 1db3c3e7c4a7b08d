package dev.mortise.lock.jdbc;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;
import java.io.IOException;
import java.sql.SQLException;

/** Runs the kit on H2. */
class H2TckTest extends StoreTck {
    @Override
    protected Store store() throws IOException, SQLException {
        return TableStore.of(
                "H2, a server",
                environment -> new H2Server(environment),
                (server, port) -> new H2Store(port, server.port()));
    }
}
