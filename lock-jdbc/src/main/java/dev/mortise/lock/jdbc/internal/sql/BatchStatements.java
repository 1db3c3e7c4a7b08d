package dev.mortise.lock.jdbc.internal.sql;

import dev.mortise.lock.jdbc.internal.connection.PreparedConnection;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;

/**
 * The statements for many claims at once. The claims have distinct names, in ascending order.
 *
 * <p>A write skips rows that another transaction has locked, and leaves the row of every claim that its result omits
 * unchanged. An error that counts as {@linkplain dev.mortise.lock.jdbc.internal.connection.SqlErrors#isBusy busy} means
 * that no row has changed.
 */
public interface BatchStatements {

    /** A claim, with its encoded name and its lease in milliseconds. */
    record Entry(String name, String owner, long leaseMillis) {}

    /** Does what {@link StatementTexts#acquire} does, and returns the tokens of the grants by name. */
    List<Map.Entry<String, Long>> acquire(PreparedConnection db, List<Entry> claims) throws SQLException;

    /** Frees the rows of live claims, and returns their names. See {@link LockStatements#releaseDurably}. */
    List<String> release(PreparedConnection db, List<Entry> claims, boolean durable) throws SQLException;

    /** Returns the existing rows by name. */
    List<Map.Entry<String, Row>> lookUp(PreparedConnection db, List<Entry> claims) throws SQLException;
}
