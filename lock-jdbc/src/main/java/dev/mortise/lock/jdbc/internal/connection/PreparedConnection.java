package dev.mortise.lock.jdbc.internal.connection;

import java.sql.DatabaseMetaData;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** A connection with the statements prepared on it. Used by one thread at a time. */
public final class PreparedConnection {
    public final Session session;
    private final Map<String, PreparedStatement> statements = new HashMap<>();

    /** The {@link System#nanoTime} at which this was last returned to its pool, or 0 if it never was. */
    public long returnedAt;

    /** How long a statement may wait for a row lock, in milliseconds, or 0 if statements take no such parameter. */
    public long lockWaitMillis;

    public PreparedConnection(Session session) {
        this.session = session;
    }

    public interface Reader<T> {
        T read(ResultSet row) throws SQLException;
    }

    public String serverVersion() throws SQLException {
        DatabaseMetaData database = session.connection().getMetaData();
        return database.getDatabaseProductName() + " " + database.getDatabaseProductVersion();
    }

    public void close() {
        session.close(() -> {
            for (PreparedStatement statement : statements.values()) {
                try {
                    statement.close();
                } catch (SQLException e) {
                    System.getLogger(PreparedConnection.class.getName()).log(System.Logger.Level.DEBUG, "close", e);
                }
            }
        });
    }

    /** Runs a write that may wait for a row lock, adding the lock timeout where statements take one. */
    public <T> List<T> change(String sql, Reader<T> reader, Object... parameters) throws SQLException {
        return query(sql, reader, lockWaitMillis == 0 ? parameters : withLockWait(parameters));
    }

    /** Returns the parameters with the lock timeout appended. */
    public Object[] withLockWait(Object... parameters) {
        Object[] more = Arrays.copyOf(parameters, parameters.length + 1);
        more[parameters.length] = String.valueOf(lockWaitMillis);
        return more;
    }

    /**
     * Runs the statement and reads all rows, because it commits after the last row and may still fail then.
     *
     * @throws SQLException also on a warning, which is how PostgreSQL reports a commit whose wait for a standby was
     *     cancelled
     */
    public <T> List<T> query(String sql, Reader<T> reader, Object... parameters) throws SQLException {
        PreparedStatement statement = prepared(sql, parameters);
        // Connector/J's executeQuery refuses INSERT … RETURNING.
        execute(statement);
        try (ResultSet rows = statement.getResultSet()) {
            List<T> read = read(rows, reader);
            requireNoWarning(statement);
            return read;
        }
    }

    public <T> List<T> query(Query query, Reader<T> reader) throws SQLException {
        return query(query.sql(), reader, query.parameters().toArray());
    }

    /** Runs a statement that reports a value by {@code LAST_INSERT_ID(…)}. Returns null if it changed no row. */
    public @Nullable Long updateWithId(String sql, Object... parameters) throws SQLException {
        try (PreparedStatement statement =
                session.connection().prepareStatement(sql, Statement.RETURN_GENERATED_KEYS)) {
            bind(statement, parameters);
            int changed = session.request(statement::executeUpdate);
            requireNoWarning(statement);
            if (changed == 0) {
                return null;
            }
            try (ResultSet id = statement.getGeneratedKeys()) {
                if (!id.next()) {
                    throw new SQLException("the driver or a proxy dropped the result of LAST_INSERT_ID", "01000");
                }
                return id.getLong(1);
            }
        }
    }

    /** Returns how many rows the statement matched. */
    public int update(String sql, Object... parameters) throws SQLException {
        PreparedStatement statement = prepared(sql, parameters);
        execute(statement);
        int found = statement.getUpdateCount();
        requireNoWarning(statement);
        return found;
    }

    /**
     * Runs several statements in one request, and returns a list for each: its rows, or a single row with its update
     * count. If one fails, the database decides whether the earlier ones are rolled back.
     */
    public List<List<Object[]>> queries(String sql, Object... parameters) throws SQLException {
        PreparedStatement statement = prepared(sql, parameters);
        List<List<Object[]>> results = new ArrayList<>();
        for (boolean rowsCome = execute(statement);
                rowsCome || statement.getUpdateCount() >= 0;
                rowsCome = statement.getMoreResults()) {
            if (!rowsCome) {
                results.add(List.<Object[]>of(new Object[] {statement.getUpdateCount()}));
                continue;
            }
            try (ResultSet rows = statement.getResultSet()) {
                int columns = rows.getMetaData().getColumnCount();
                results.add(read(rows, row -> {
                    Object[] values = new Object[columns];
                    for (int i = 0; i < columns; i++) {
                        values[i] = row.getObject(i + 1);
                    }
                    return values;
                }));
            }
        }
        requireNoWarning(statement);
        return results;
    }

    /** Returns whether the first result has rows. */
    private boolean execute(PreparedStatement statement) throws SQLException {
        boolean rows = session.request(statement::execute);
        return session.hasPreamble() ? statement.getMoreResults() : rows;
    }

    private static void requireNoWarning(Statement statement) throws SQLException {
        for (SQLWarning each = statement.getWarnings(); each != null; each = each.getNextWarning()) {
            // Ignore notices, which have SQLSTATE 00000. A role's settings may enable many of them.
            if (!"00000".equals(each.getSQLState())) {
                throw new SQLException("a warning: " + each.getMessage(), "01000", each);
            }
        }
    }

    private PreparedStatement prepared(String sql, Object... parameters) throws SQLException {
        String limited = session.limited(sql);
        PreparedStatement statement = statements.get(limited);
        if (statement == null) {
            statement = session.connection().prepareStatement(limited);
            statements.put(limited, statement);
        }
        bind(statement, parameters);
        return statement;
    }

    private static void bind(PreparedStatement statement, Object[] parameters) throws SQLException {
        for (int i = 0; i < parameters.length; i++) {
            statement.setObject(i + 1, parameters[i]);
        }
    }

    private static <T> List<T> read(ResultSet rows, Reader<T> reader) throws SQLException {
        List<T> read = new ArrayList<>();
        while (rows.next()) {
            read.add(reader.read(rows));
        }
        return read;
    }
}
