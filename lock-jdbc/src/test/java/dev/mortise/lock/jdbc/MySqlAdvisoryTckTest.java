package dev.mortise.lock.jdbc;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.testing.StoreTck;
import java.io.IOException;
import java.sql.SQLException;

/** Runs the kit on MySQL with strategy {@code advisory}. */
@Thorough
class MySqlAdvisoryTckTest extends StoreTck {
    @Override
    protected TableStore store() throws IOException, SQLException {
        return TableStore.of(
                "MySQL, strategy advisory",
                environment -> MariaDbServer.mySql(environment),
                (server, port) -> new MariaDbStore(server, port, "advisory"));
    }
}
