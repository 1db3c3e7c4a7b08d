package dev.mortise.examples;

import dev.mortise.lock.Lease;
import dev.mortise.lock.jdbc.JdbcFence;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import javax.sql.DataSource;
import org.sqlite.SQLiteDataSource;

/**
 * The resource that the examples protect: an SQLite file, whatever store holds the locks. Its tables have no unique
 * constraints, so only the locks and their tokens keep it consistent.
 */
final class Database {
    private final SQLiteDataSource dataSource = new SQLiteDataSource();
    private final JdbcFence fence = new JdbcFence();

    Database(Path file, String table) throws SQLException {
        dataSource.setUrl("jdbc:sqlite:" + file + "?busy_timeout=30000");
        execute(List.of(), "CREATE TABLE IF NOT EXISTS " + table);
    }

    /**
     * Runs one statement in a transaction that first checks the tokens, if any, and returns the first column of its result.
     *
     * @throws dev.mortise.lock.jdbc.StaleTokenException if a later holder of one of the locks has been here
     */
    List<String> execute(Iterable<Lease> leases, String sql, Object... parameters) throws SQLException {
        if (leases.iterator().hasNext()) {
            return fence.transaction(dataSource, leases, connection -> query(connection, sql, parameters));
        }
        try (Connection connection = dataSource.getConnection()) {
            return query(connection, sql, parameters);
        }
    }

    DataSource dataSource() {
        return dataSource;
    }

    List<String> execute(Lease lease, String sql, Object... parameters) throws SQLException {
        return execute(List.of(lease), sql, parameters);
    }

    boolean exists(Iterable<Lease> leases, String sql, Object... parameters) throws SQLException {
        return !execute(leases, sql, parameters).isEmpty();
    }

    static List<String> query(Connection connection, String sql, Object... parameters) throws SQLException {
        try (PreparedStatement statement = connection.prepareStatement(sql)) {
            for (int i = 0; i < parameters.length; i++) {
                statement.setObject(i + 1, parameters[i]);
            }
            List<String> column = new ArrayList<>();
            if (statement.execute()) {
                try (ResultSet rows = statement.getResultSet()) {
                    while (rows.next()) {
                        column.add(rows.getString(1));
                    }
                }
            }
            return column;
        }
    }
}
