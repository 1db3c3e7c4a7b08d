package dev.mortise.lock.jdbc.internal.sql;

import dev.mortise.lock.spi.Holder;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * The query for the held locks with a prefix. It compares a range of names, so no character of the prefix is special.
 *
 * @param query takes the first name, the exclusive end and the limit. Returns the columns of
 *     {@link StatementTexts#lookUp}, then the name
 */
public record Listing(String query) {
    /**
     * Builds the query for a table.
     *
     * @param now the database's clock in milliseconds
     * @param text a parameter that compares as the column does
     */
    public static Listing of(String table, String now, String text) {
        return of(table, now, "name", text, "LIMIT ?");
    }

    /**
     * Builds the query for a database with its own collation or row limit syntax.
     *
     * @param name the name column as an expression that compares byte by byte
     */
    public static Listing of(String table, String now, String name, String text, String limit) {
        return new Listing("SELECT format, strategy, owner, token, lease_ms, until_ms - " + now + " AS rest, name FROM "
                + table
                + " WHERE " + name + " >= " + text + " AND " + name + " < " + text + " AND "
                + StoredLayout.isLockRow("")
                + " AND owner IS NOT NULL AND until_ms > " + now + " ORDER BY name " + limit);
    }

    public Map<String, Holder> run(TableConnections connections, String prefix, int limit) {
        String start = StoredLayout.encode(prefix);
        List<Map.Entry<String, Holder>> rows = connections.uninterrupted(
                "list locks",
                TableConnections.Effect.NONE,
                (db, since) -> db.query(
                        query,
                        row -> Map.entry(StoredLayout.decode(row.getString(7)), new Row(row).holder()),
                        start.isEmpty() ? StoredLayout.FIRST : start,
                        start + StoredLayout.END,
                        limit));
        Map<String, Holder> found = new LinkedHashMap<>();
        for (Map.Entry<String, Holder> row : rows) {
            // An unpaired surrogate in the prefix is encoded as a question mark.
            if (row.getKey().startsWith(prefix)) {
                found.put(row.getKey(), row.getValue());
            }
        }
        return found;
    }
}
