package dev.mortise.lock.jdbc.internal.sql;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.jdbc.internal.connection.Query;
import dev.mortise.lock.spi.Holder;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Finds the held locks with a prefix, page by page. It compares a range of names, so no character of the prefix is special.
 *
 * @param now the database's clock in milliseconds
 * @param toBytes the SQL function that makes names compare byte by byte, or null if the table's index does
 * @param routed adapts a query so that it reaches the primary
 * @param heap whether rows are stored apart from the index, so that one scan is far faster than pages
 */
public record Listing(Pages pages, String now, @Nullable String toBytes, UnaryOperator<String> routed, boolean heap) {
    private static final String OPERATION = "list locks";

    public Listing(Pages pages, String now, boolean heap) {
        this(pages, now, null, UnaryOperator.identity(), heap);
    }

    public Map<String, Holder> run(TableConnections connections, String prefix, int limit) {
        String encoded = StoredLayout.encode(prefix);
        String start = encoded.isEmpty() ? StoredLayout.FIRST : encoded;
        String end = encoded + StoredLayout.END;
        // Under a collation, names with the prefix can be anywhere in the index.
        String from = toBytes == null ? start : null;
        String last = toBytes == null ? end : null;
        Map<String, Holder> found = new LinkedHashMap<>();
        do {
            String next = pages.next(connections, OPERATION, from, last);
            List<Map.Entry<String, Holder>> rows = null;
            if (heap && next != null && start.equals(from)) {
                rows = tryAtOnce(connections, held(from, last, start, end), limit);
            }
            if (rows != null) {
                next = null;
            } else {
                Query query = held(from, next == null ? last : next, start, end);
                rows = connections.uninterrupted(OPERATION, TableConnections.SqlEffect.NONE, read(query));
            }
            rows.sort(Map.Entry.comparingByKey());
            for (Map.Entry<String, Holder> row : rows) {
                String name = StoredLayout.decode(row.getKey());
                // An unpaired surrogate in the prefix is encoded as a question mark.
                if (name.startsWith(prefix) && found.size() < limit) {
                    found.put(name, row.getValue());
                }
            }
            from = next;
        } while (from != null && found.size() < limit);
        return found;
    }

    /** Returns null if the query needs more than half a call timeout, because releases may be waiting for its connection. */
    private static @Nullable List<Map.Entry<String, Holder>> tryAtOnce(
            TableConnections connections, Query all, int limit) {
        // Sorting by an expression keeps the planner from walking the index just for its order.
        Query query = new Query(
                all.sql() + " ORDER BY name || '' LIMIT ?",
                Stream.concat(all.parameters().stream(), Stream.of(limit)).toList());
        try {
            return connections
                    .uninterrupted(call -> connections.sendOnce(
                            OPERATION,
                            TableConnections.SqlEffect.NONE,
                            new TableConnections.Call(
                                    call.lane(),
                                    call.deadline().part(call.deadline().left() / 2)),
                            read(query)))
                    .orElse(null);
        } catch (LockStoreException e) {
            // If the time was not the cause, the first page fails too.
            return null;
        }
    }

    private static TableConnections.Work<List<Map.Entry<String, Holder>>> read(Query query) {
        return (db, since) -> db.query(query, row -> Map.entry(row.getString(8), new Row(row).holder()));
    }

    private Query held(@Nullable String from, @Nullable String to, String start, String end) {
        String columns = "format, strategy, owner, token, lease_ms, until_ms - " + now + " AS rest, until_ms, name";
        String live = "owner IS NOT NULL AND " + StoredLayout.isLockRow("") + " AND until_ms > " + now;
        Query query = toBytes == null
                ? pages.select(columns, from, to, live)
                : pages.select(
                        columns,
                        from,
                        to,
                        live + " AND %1$s(name) >= %1$s(?) AND %1$s(name) < %1$s(?)".formatted(toBytes),
                        start,
                        end);
        return new Query(routed.apply(query.sql()), query.parameters());
    }
}
