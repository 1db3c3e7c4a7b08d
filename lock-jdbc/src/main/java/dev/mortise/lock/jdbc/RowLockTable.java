package dev.mortise.lock.jdbc;

import dev.mortise.lock.jdbc.internal.h2.H2Errors;
import dev.mortise.lock.jdbc.internal.mysql.StorageEngines;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * A table of MariaDB, MySQL or H2 whose rows the caller's transaction locks. Without a unique key or without row locks,
 * every statement on it succeeds and excludes nobody. Thread-safe.
 */
final class RowLockTable {
    static final RowLockTable FENCE = new RowLockTable("mortise_fence", "resource", "(resource, token) VALUES (?, 2)");
    static final RowLockTable TRANSACTION_LOCK =
            new RowLockTable(JdbcTransactionLock.TABLE, "name", "(name) VALUES (?)");

    /** Forgetting a schema only costs another check. */
    private static final int MOST_REMEMBERED = 10_000;

    private final Set<String> checkedSchemas = ConcurrentHashMap.newKeySet();
    private final String table;
    private final String key;
    private final String secondRow;

    private RowLockTable(String table, String key, String secondRow) {
        this.table = table;
        this.key = key;
        this.secondRow = secondRow;
    }

    /**
     * Refuses a table that cannot exclude. After one success for a URL and schema, it sends nothing.
     *
     * @param lockedRow the key of a row that the transaction has locked, so that the check never waits
     */
    void requireExclusion(Connection transaction, String lockedRow) throws SQLException {
        String schema =
                transaction.getMetaData().getURL() + " " + transaction.getCatalog() + " " + transaction.getSchema();
        if (checkedSchemas.contains(schema)) {
            return;
        }
        boolean h2 = transaction.getMetaData().getDatabaseProductName().equals("H2");
        Optional<String> engine = h2 ? Optional.empty() : StorageEngines.withoutTransactions(transaction, table);
        if (engine.isPresent()) {
            throw new SQLException("the table " + table + " uses the engine " + engine.get()
                    + ", which locks no rows, so it would exclude nobody: roll back, and run ALTER TABLE " + table
                    + " ENGINE = InnoDB");
        }
        if (acceptsAgain(transaction, lockedRow, h2)) {
            throw new SQLException("the table " + table + " has no primary key on its column " + key
                    + ", so it would exclude nobody: roll back, delete its duplicate rows, and add that key as in the"
                    + " bundled SQL file");
        }
        if (checkedSchemas.size() >= MOST_REMEMBERED) {
            checkedSchemas.clear();
        }
        checkedSchemas.add(schema);
    }

    /**
     * Tries the key instead of reading the catalog, which shows no keys for a view or a synonym, and which MySQL reads
     * in the transaction's snapshot.
     */
    private boolean acceptsAgain(Connection transaction, String row, boolean h2) throws SQLException {
        // MariaDB's driver would log the error of a plain INSERT.
        String insert = (h2 ? "INSERT INTO " : "INSERT IGNORE INTO ") + table + " " + secondRow;
        try (PreparedStatement statement = transaction.prepareStatement(insert)) {
            statement.setString(1, row);
            return statement.executeUpdate() > 0;
        } catch (SQLException e) {
            if (e.getErrorCode() != H2Errors.DUPLICATE) {
                throw e;
            }
            return false;
        }
    }
}
