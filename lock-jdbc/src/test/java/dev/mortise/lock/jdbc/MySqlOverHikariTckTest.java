package dev.mortise.lock.jdbc;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;
import java.io.IOException;
import java.sql.SQLException;

/** Runs the kit on {@link JdbcLocks#table} with MySQL. */
@Thorough
class MySqlOverHikariTckTest extends StoreTck {
    @Override
    protected Store store() throws IOException, SQLException {
        return HikariStore.of(new MySqlTckTest().store());
    }
}
