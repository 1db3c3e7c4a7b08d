package dev.mortise.lock.jdbc.internal.sql;

import dev.mortise.lock.internal.NameEncoding;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The lock table has one {@link Row} per encoded name. Its DDL is in each database's {@code .sql} resource, and the
 * statements are in each {@link LockStatements}.
 */
public final class StoredLayout {
    /** The version of the layout that this client reads and writes. */
    public static final int FORMAT = 1;

    /** The name of the strategy that uses only a row, in the option and in the column {@code strategy}. */
    public static final String TABLE = "table";

    /** The name of the strategy that also queues waiters on the server's advisory lock. */
    public static final String ADVISORY = "advisory";

    /** The smallest encoded name. */
    static final String FIRST = "!";

    /** Sorts after every encoded name, because those are printable ASCII. */
    static final String END = "\u007f";

    /** Encoding can triple a name, and the column has 1,536 characters. */
    private static final int LONGEST_MARK = 1536;

    private StoredLayout() {}

    /**
     * The condition for a row that this client understands. Both strategies decide by the row alone, so either may take
     * over a free or expired row of the other.
     *
     * @param alias with its dot, or empty
     */
    public static String isLockRow(String alias) {
        return alias + "format = " + FORMAT + " AND " + alias + "strategy IN ('" + TABLE + "', '" + ADVISORY + "')";
    }

    /**
     * Encodes the name as printable ASCII, so that no database normalizes, truncates or pads it. The column only has
     * to be case-sensitive.
     */
    public static String encode(String name) {
        return NameEncoding.encode(name, "");
    }

    static String decode(String encoded) {
        return NameEncoding.decode(encoded).orElse(encoded);
    }

    /** The name of the row that has this name's mark. No encoded name contains a space. */
    static String mark(String name) {
        String row = " " + encode(name);
        if (row.length() > LONGEST_MARK) {
            throw new IllegalArgumentException("the name is too long to have a mark: use at most 500 bytes of UTF-8");
        }
        return row;
    }

    /** Returns the only row of a lookup, or null. Refuses a row of an unknown format or strategy. */
    public static @Nullable Row knownRow(List<Row> rows, String store, String operation) {
        if (rows.isEmpty()) {
            return null;
        }
        rows.get(0).requireKnownFormat(store, operation);
        return rows.get(0);
    }
}
