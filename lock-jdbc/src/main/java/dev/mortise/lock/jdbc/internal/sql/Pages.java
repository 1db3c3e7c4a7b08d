package dev.mortise.lock.jdbc.internal.sql;

import dev.mortise.lock.jdbc.internal.connection.Query;
import dev.mortise.lock.jdbc.internal.sql.TableConnections.SqlEffect;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Divides the lock table into ranges of names, so that no statement's time grows with the table.
 *
 * @param text a parameter that compares as the name column does
 * @param skip the clause that selects the one row after the first {@link #ROWS}
 */
public record Pages(String table, String text, String skip) {
    public static final int ROWS = 5000;

    public Pages(String table, String text) {
        this(table, text, "LIMIT 1 OFFSET " + ROWS);
    }

    /** Returns the name at which the range's second page starts, or null if it has only one. */
    @Nullable
    String next(TableConnections connections, String operation, @Nullable String from, @Nullable String to) {
        Query range = select("name", from, to, "1 = 1");
        Query query = new Query(range.sql() + " ORDER BY name " + skip, range.parameters());
        List<String> names = connections.uninterrupted(
                operation, SqlEffect.NONE, (db, since) -> db.query(query, row -> row.getString(1)));
        return names.isEmpty() ? null : names.get(0);
    }

    /** Selects from a range that includes {@code from} and excludes {@code to}. A null bound leaves that side open. */
    Query select(String columns, @Nullable String from, @Nullable String to, String condition, Object... parameters) {
        return new Query(
                "SELECT " + columns + " FROM " + table + " WHERE "
                        + (from == null ? "" : "name >= " + text + " AND ")
                        + (to == null ? "" : "name < " + text + " AND ") + condition,
                Stream.concat(Stream.of(from, to).filter(Objects::nonNull), Stream.of(parameters))
                        .toList());
    }
}
