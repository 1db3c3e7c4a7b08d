package dev.mortise.lock.jdbc.internal.sql;

import java.time.Duration;

/**
 * The statements that delete the rows of unused names. A new row's token is the clock in microseconds, so a row whose
 * token is far below the clock is not needed to make tokens grow.
 *
 * @param boundary takes a name, and returns the name one page after it, if there is one
 * @param delete takes the exclusive start and inclusive end of a range of names, and the minimum age in milliseconds
 */
public record Pruning(String boundary, String delete) {
    /** Rows per statement, so that none keeps rows locked for long. */
    private static final int PAGE = 500;

    /**
     * Builds the statements for a table.
     *
     * @param now the database's clock in milliseconds
     * @param name a parameter that compares as the column does
     */
    public static Pruning of(String table, String now, String name) {
        return new Pruning(
                "SELECT name FROM " + table + " WHERE name > " + name + " ORDER BY name LIMIT 1 OFFSET " + (PAGE - 1),
                "DELETE FROM " + table + " WHERE name > " + name + " AND name <= " + name + " AND "
                        + StoredLayout.isLockRow("") + " AND (owner IS NULL OR until_ms < " + now + ") AND token < ("
                        + now
                        + " - ?) * 1000");
    }

    /** Returns how many rows it deleted. */
    public long run(TableConnections connections, Duration unusedFor) {
        long deleted = 0;
        for (String after = ""; !after.equals(StoredLayout.END); ) {
            if (Thread.currentThread().isInterrupted()) {
                break;
            }
            String from = after;
            String upTo = connections.uninterrupted(
                    "prune",
                    TableConnections.Effect.NONE,
                    (db, since) -> db.query(boundary, row -> row.getString(1), from).stream()
                            .findFirst()
                            .orElse(StoredLayout.END));
            deleted += connections.uninterrupted(
                    "prune (which needs the DELETE privilege)",
                    TableConnections.Effect.WRITE,
                    (db, since) -> db.update(delete, from, upTo, unusedFor.toMillis()));
            after = upTo;
        }
        return deleted;
    }
}
