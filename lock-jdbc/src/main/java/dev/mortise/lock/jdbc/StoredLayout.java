package dev.mortise.lock.jdbc;

import dev.mortise.lock.internal.NameEncoding;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The lock table has one {@link Row} per encoded name. Its DDL is in each database's {@code .sql} resource, and the
 * statements are in each {@link Dialect}.
 */
final class StoredLayout {
    private StoredLayout() {}

    /**
     * Encodes the name as printable ASCII, so that no database normalizes, truncates or pads it. The column only has
     * to be case-sensitive.
     */
    static String encode(String name) {
        return NameEncoding.encode(name, "");
    }

    /** Returns the only row of a lookup, or null. Refuses a row of an unknown format or strategy. */
    static @Nullable Row ownRow(List<Row> rows, Dialect dialect, String tried) {
        if (rows.isEmpty()) {
            return null;
        }
        rows.get(0).requireOurs(dialect, tried);
        return rows.get(0);
    }
}
