package dev.mortise.lock.jdbc;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;
import java.nio.file.Path;
import java.sql.SQLException;
import org.junit.jupiter.api.io.TempDir;

/** Runs the kit on SQLite. */
class SqliteTckTest extends StoreTck {
    @TempDir
    static Path folder;

    @Override
    protected Store store() throws SQLException {
        return TableStore.of("SQLite", new SqliteStore(folder));
    }
}
