package dev.mortise.lock.jdbc;

import dev.mortise.lock.jdbc.internal.h2.H2Errors;
import dev.mortise.lock.jdbc.internal.sql.Ddl;
import dev.mortise.lock.jdbc.internal.sql.StoredLayout;
import dev.mortise.lock.jdbc.internal.sqlite.SqliteDialect;
import dev.mortise.lock.jdbc.internal.sqlite.SqliteErrors;
import dev.mortise.lock.spi.Claim;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.Statement;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import javax.sql.DataSource;

/**
 * Rejects a transaction whose fencing token is older than one that the resource has seen. A lease can expire while its
 * holder is paused, even between the holder's own check and its write, so the database must do the checking.
 *
 * <pre>{@code
 * locks.lock("invoice-42").run(lease -> {
 *     try (Connection c = dataSource.getConnection()) {
 *         c.setAutoCommit(false);
 *         fence.check(c, "invoice-42", lease.token()); // first, in every transaction that reads or writes it
 *         ...                                          // read, compute, write
 *         c.commit();
 *     }
 * });
 * }</pre>
 *
 * <p>Each resource's largest token is a row of the table {@code mortise_fence} in the protected database. The check
 * raises it inside the caller's transaction, so it counts only if that transaction commits. The check also locks the
 * row, so a newer holder cannot overtake a transaction that has passed. The lock itself may be in any store.
 *
 * <p>Check reads as well. A former holder that reads the new holder's data, and writes a result elsewhere, does the same
 * harm as a late write.
 *
 * <p>Instances are stateless and thread-safe. A connection is used only by the calling thread, during the call. The
 * fence works with SQLite, PostgreSQL, MariaDB, MySQL and H2.
 */
public final class JdbcFence {
    private static final int LONGEST_SHARED = 500;

    /** Creates a fence that uses the table {@code mortise_fence}. */
    public JdbcFence() {}

    /**
     * Creates the table {@code mortise_fence} unless it exists, on a connection of its own. Call it at start-up, if no
     * migration creates the table. Several processes may call it at once.
     *
     * @throws SQLFeatureNotSupportedException if the database is not supported
     * @throws SQLException if the table is missing and cannot be created
     */
    public void createTable(DataSource dataSource) throws SQLException {
        try (Connection connection = dataSource.getConnection()) {
            String database = connection.getMetaData().getDatabaseProductName();
            if (!List.of("SQLite", "PostgreSQL", "MariaDB", "MySQL", "H2").contains(database)) {
                throw unsupported(database);
            }
            // The read comes first, because even CREATE TABLE IF NOT EXISTS needs the right to create.
            String read = "SELECT token FROM mortise_fence WHERE 1 = 0";
            if (failureOf(connection, read).isPresent()) {
                Optional<SQLException> failure = failureOf(
                        connection, Ddl.createTable(database.toLowerCase(Locale.ROOT) + ".sql", "mortise_fence"));
                if (failure.isPresent() && failureOf(connection, read).isPresent()) {
                    throw failure.get();
                }
            }
        }
    }

    /** Runs one statement in a transaction of its own. */
    private static Optional<SQLException> failureOf(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            statement.execute(sql);
            if (!connection.getAutoCommit()) {
                connection.commit();
            }
            return Optional.empty();
        } catch (SQLException e) {
            if (!connection.getAutoCommit()) {
                connection.rollback();
            }
            return Optional.of(e);
        }
    }

    private static SQLException unsupported(String database) {
        return new SQLFeatureNotSupportedException(
                "JdbcFence works with SQLite, PostgreSQL, MariaDB, MySQL and H2, not with " + database);
    }

    /**
     * Checks that the token is not older than any that the resource has seen, and records it. Call this as the first
     * statement of every transaction that reads or writes the resource, and roll back if it throws.
     *
     * <p>On SQLite, the check creates a missing table inside this transaction, so a rollback removes it again. You can
     * also create it beforehand from the bundled {@code sqlite.sql}. The check holds the database's single write lock
     * for the rest of the transaction, even one that only reads. The caller's {@code busy_timeout} limits the wait for
     * that lock. A transaction that has read before the check can fail with {@code SQLITE_BUSY_SNAPSHOT}: roll back,
     * and begin with the check.
     *
     * <p>On PostgreSQL, create the table beforehand, with {@link #createTable} or the bundled {@code postgresql.sql}. The check cannot do so,
     * because a failed statement aborts the transaction, and concurrent creators would block each other. The table is
     * found through the search path, like the tables that it protects. The check locks the resource's row for the rest
     * of the transaction, and the caller's {@code lock_timeout} limits the wait. Under REPEATABLE READ and
     * SERIALIZABLE, it fails with a serialization failure ({@code 40001}) if another transaction's check has committed
     * since the snapshot: roll back, and repeat the transaction, including the check.
     *
     * <p>On MariaDB, MySQL and H2, also create the table beforehand,
     * because creating it here would commit the caller's transaction. The check locks the resource's row for the rest
     * of the transaction, and the caller's {@code innodb_lock_wait_timeout} or {@code LOCK_TIMEOUT} limits the wait.
     * Under REPEATABLE READ, the default of MariaDB and MySQL, the first plain read takes the snapshot, so the check
     * must precede it.
     *
     * @param transaction the caller's connection, with auto-commit off; this method neither commits nor closes it
     * @param resource the name of the protected resource, usually the lock's name; the rules for lock names apply
     * @param token the lease's token
     * @throws StaleTokenException if the resource has seen a newer token; nothing was changed
     * @throws IllegalStateException if auto-commit is on, because the check would not protect later statements
     * @throws IllegalArgumentException if the resource's name is invalid or the token is not positive
     * @throws SQLFeatureNotSupportedException if the database is not supported
     * @throws SQLException if the database reports an error
     */
    public void check(Connection transaction, String resource, long token) throws SQLException {
        String row = StoredLayout.encode(Claim.requireName(resource));
        require(resource, row, token, raise(transaction, row, token));
    }

    /**
     * As {@link #check}, for a writer of a {@link dev.mortise.lock.SharedLock}. The token must not be older than that of
     * any read or write.
     *
     * @param resource as for {@link #check}, but at most 500 bytes
     */
    public void checkWrite(Connection transaction, String resource, long token) throws SQLException {
        String writes = rowOfWrites(resource);
        check(transaction, resource, token);
        long unused = raise(transaction, writes, token);
    }

    /**
     * As {@link #check}, for a reader of a {@link dev.mortise.lock.SharedLock}. The token must not be older than that of
     * any write. This also writes and locks the resource's row, so fenced reads run one at a time, and their transaction
     * must not be read-only.
     *
     * @param resource as for {@link #checkWrite}
     */
    public void checkRead(Connection transaction, String resource, long token) throws SQLException {
        String writes = rowOfWrites(resource);
        String row = StoredLayout.encode(resource);
        // The lock on this row must come first, or a stale writer and this reader could both pass.
        long unused = raise(transaction, row, token);
        // Raising to the smallest token reads the row as it is now, and takes no gap lock if it is missing.
        require(resource, row, token, raise(transaction, writes, 1));
    }

    /** The row with the largest token of a write. No encoded name contains a space. */
    private static String rowOfWrites(String resource) {
        if (Claim.requireName(resource).getBytes(StandardCharsets.UTF_8).length > LONGEST_SHARED) {
            throw new IllegalArgumentException("the resource of a shared lock must have at most " + LONGEST_SHARED
                    + " bytes of UTF-8; shorten it");
        }
        return StoredLayout.encode(resource) + " written";
    }

    private static void require(String resource, String shown, long token, long newest) {
        if (token < newest) {
            throw new StaleTokenException(resource, shown, token, newest);
        }
    }

    /** Locks the row, raises it to at least this token, and returns its value. */
    private static long raise(Connection transaction, String name, long token) throws SQLException {
        Objects.requireNonNull(transaction, "transaction");
        if (token <= 0) {
            throw new IllegalArgumentException("token must be positive: " + token);
        }
        if (transaction.getAutoCommit()) {
            throw new IllegalStateException("auto-commit is on: call setAutoCommit(false) before the check, so that"
                    + " what follows is in one transaction with it");
        }
        String database = transaction.getMetaData().getDatabaseProductName();
        boolean passed;
        String newest;
        switch (database) {
            case "SQLite" -> {
                passed = raiseOrCreate(transaction, name, token);
                newest = FenceStatements.SQLITE_NEWEST;
            }
            case "PostgreSQL" -> {
                passed = raise(transaction, FenceStatements.POSTGRES_RAISE, name, token);
                newest = FenceStatements.POSTGRES_NEWEST;
            }
            case "MariaDB" -> {
                passed = raise(transaction, FenceStatements.MARIADB_RAISE, name, token);
                newest = FenceStatements.MARIADB_NEWEST;
            }
            case "MySQL" -> {
                try (PreparedStatement statement = transaction.prepareStatement(FenceStatements.MYSQL_RAISE)) {
                    statement.setString(1, name);
                    statement.setLong(2, token);
                    statement.setLong(3, token);
                    statement.executeUpdate();
                }
                newest = FenceStatements.MARIADB_NEWEST;
                passed = newest(transaction, newest, name) == token;
            }
            case "H2" -> {
                passed = raiseTwice(transaction, name, token);
                newest = FenceStatements.H2_NEWEST;
            }
            default -> throw unsupported(database);
        }
        return passed ? token : Math.max(token + 1, newest(transaction, newest, name));
    }

    private static boolean raiseOrCreate(Connection transaction, String name, long token) throws SQLException {
        try {
            return raise(transaction, FenceStatements.SQLITE_RAISE, name, token);
        } catch (SQLException e) {
            if (!SqliteErrors.isMissingTable(e)) {
                throw e;
            }
            // The table is not created before the check, because CREATE TABLE IF NOT EXISTS reads, and SQLite may
            // refuse a write that follows a read.
            try (Statement statement = transaction.createStatement()) {
                statement.execute(Ddl.createTable(SqliteDialect.DDL, "mortise_fence"));
            }
            return raise(transaction, FenceStatements.SQLITE_RAISE, name, token);
        }
    }

    /**
     * Retries once, because H2's MERGE fails if another transaction has just inserted the row. That failure does not
     * end the transaction.
     */
    private static boolean raiseTwice(Connection transaction, String name, long token) throws SQLException {
        try {
            return raise(transaction, FenceStatements.H2_RAISE, name, token);
        } catch (SQLException e) {
            if (e.getErrorCode() != H2Errors.DUPLICATE) {
                throw e;
            }
            return raise(transaction, FenceStatements.H2_RAISE, name, token);
        }
    }

    private static boolean raise(Connection transaction, String sql, String name, long token) throws SQLException {
        try (PreparedStatement statement = transaction.prepareStatement(sql)) {
            statement.setString(1, name);
            statement.setLong(2, token);
            try (ResultSet rows = statement.executeQuery()) {
                boolean passed = false;
                while (rows.next()) {
                    // MariaDB also returns a row if the stored token is larger, so compare the value.
                    passed = rows.getLong(1) == token;
                }
                return passed;
            }
        }
    }

    private static long newest(Connection transaction, String sql, String name) throws SQLException {
        try (PreparedStatement statement = transaction.prepareStatement(sql)) {
            statement.setString(1, name);
            try (ResultSet rows = statement.executeQuery()) {
                return rows.next() ? rows.getLong(1) : 0;
            }
        }
    }
}
