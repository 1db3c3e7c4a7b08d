package dev.mortise.lock.jdbc.internal.sql;

import dev.mortise.lock.internal.call.FenceErrors;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Deletes the fence's rows of events whose memory has ended. The Spring starter also runs it over R2DBC. Not thread-safe.
 *
 * <p>Each statement commits by itself, so no row stays locked while this process is paused. A delete skips locked rows, so
 * it never waits for a delivery, and cannot deadlock with one. It also skips a row whose token has changed since the page was
 * read, which any delivery in between has caused. An event's record goes last, because the next pass finds the event by it.
 */
public final class FencePruning {
    /** Runs each statement in a transaction of its own. */
    public interface Database {
        /** Returns each row's values as texts. */
        List<@Nullable String[]> query(String sql, Object... parameters) throws SQLException;

        long update(String sql, Object... parameters) throws SQLException;
    }

    /** The longest time that one statement may take. */
    public static final Duration TIMEOUT = Duration.ofSeconds(30);

    /** How long the token's row outlasts the memory, to reject a holder that was paused. */
    private static final Duration MARGIN = Duration.ofDays(1);

    private static final int PAGE_ROWS = 1000;

    /** Takes the end of the page before. */
    private static final String PAGE_END = Sql.plain("""
            SELECT max(resource) FROM (SELECT resource FROM mortise_fence WHERE resource > ? ORDER BY resource %s) page""");

    /** Takes the page's bounds and the latest end. A row with 1 has no record, and so no age. */
    private static final String ENDED = Sql.plain("""
            SELECT d.resource, d.token,
                (SELECT n.token FROM mortise_fence n WHERE n.resource = REPLACE(d.resource, ' done', '')),
                (SELECT r.token FROM mortise_fence r WHERE r.resource = REPLACE(d.resource, ' done', ' repeats'))
            FROM mortise_fence d
            WHERE d.resource > ? AND d.resource <= ? AND d.resource LIKE '% done' AND d.token > 1 AND d.token < ?""");

    private static final String POSTGRES_DELETE = Sql.plain("""
            DELETE FROM mortise_fence
            WHERE resource = ANY (ARRAY(
                SELECT m.resource FROM unnest(CAST(? AS text[]), CAST(? AS bigint[])) AS q(r, t),
                LATERAL (SELECT resource FROM mortise_fence WHERE resource = q.r AND token = q.t FOR UPDATE SKIP LOCKED) m))""");

    /** DELETE has no SKIP LOCKED. The LIMIT keeps the subquery that has it from being merged into the join. */
    private static final String INNODB_DELETE = Sql.plain("""
            DELETE mortise_fence
            FROM (SELECT f.resource AS r
                  FROM JSON_TABLE(CONVERT(? USING utf8mb4), '$[*]' COLUMNS (r varchar(1536) PATH '$[0]', t bigint PATH '$[1]')) a
                  STRAIGHT_JOIN mortise_fence f FORCE INDEX (PRIMARY)
                  ON f.resource = CONVERT(a.r USING ascii) COLLATE ascii_bin AND f.token = a.t
                  LIMIT %d FOR UPDATE %s SKIP LOCKED) q
            STRAIGHT_JOIN mortise_fence FORCE INDEX (PRIMARY) ON resource = q.r""");

    private static final String H2_DELETE = Sql.plain("""
            MERGE INTO mortise_fence f
            USING (SELECT m.resource AS r, q.t
                   FROM UNNEST(CAST(? AS VARCHAR(1536) ARRAY), CAST(? AS BIGINT ARRAY)) AS q(r, t)
                   JOIN mortise_fence m ON m.resource = q.r AND m.token = q.t FOR UPDATE SKIP LOCKED) free
            ON f.resource = free.r
            WHEN MATCHED AND f.token = free.t THEN DELETE""");

    private static final String SQLITE_DELETE = Sql.plain("""
            DELETE FROM mortise_fence WHERE (resource, token) IN (SELECT value ->> 0, value ->> 1 FROM json_each(?))""");

    private record Stored(String resource, long token) {}

    /** An event's record, and those of its other rows that must go before it. */
    private record Event(Stored record, List<Stored> fence) {}

    private final Database database;
    private final String product;

    /** Takes the database's name as {@code JdbcFence} knows it, such as {@code PostgreSQL}. */
    public FencePruning(Database database, String product) {
        this.database = database;
        this.product = product;
    }

    /** Makes one pass, and returns how many records it has deleted. An interrupt ends it after the current page. */
    public long run() throws SQLException {
        String clock = FenceStatements.clock(product);
        long now = clock == null
                ? System.currentTimeMillis()
                : number(database.query(clock).getFirst()[0]);
        long latestEnd = now - MARGIN.toMillis();
        // Some of H2's compatibility modes have no LIMIT.
        String pageEnd = PAGE_END.formatted(
                product.equals("H2") ? "FETCH FIRST " + PAGE_ROWS + " ROWS ONLY" : "LIMIT " + PAGE_ROWS);
        long deleted = 0;
        String after = " "; // It sorts before every encoded name.
        while (!Thread.currentThread().isInterrupted()) {
            String last = database.query(pageEnd, after).getFirst()[0];
            if (last == null) {
                break;
            }
            try {
                deleted += prunePage(after, last, latestEnd);
            } catch (SQLException e) {
                // Above READ COMMITTED, a delivery or another pass can have changed a row. The next pass has the page
                // again.
                if (!FenceErrors.isConflict(String.valueOf(e.getSQLState()), e.getErrorCode())) {
                    throw e;
                }
            }
            after = last;
        }
        return deleted;
    }

    private long prunePage(String after, String last, long latestEnd) throws SQLException {
        List<Event> events = ended(after, last, latestEnd);
        List<Stored> fences =
                events.stream().flatMap(event -> event.fence().stream()).toList();
        if (!fences.isEmpty()) {
            delete(fences);
            events = ended(after, last, latestEnd);
        }
        List<Stored> records = events.stream()
                .filter(event -> event.fence().isEmpty())
                .map(Event::record)
                .toList();
        return records.isEmpty() ? 0 : delete(records);
    }

    private List<Event> ended(String after, String last, long latestEnd) throws SQLException {
        List<Event> events = new ArrayList<>();
        for (@Nullable String[] row : database.query(ENDED, after, last, latestEnd)) {
            String record = Objects.requireNonNull(row[0]);
            String name = record.substring(0, record.indexOf(' '));
            List<Stored> fence = new ArrayList<>();
            // Any other name can also fence other work.
            if (name.endsWith("#once") && row[2] != null) {
                fence.add(new Stored(name, number(row[2])));
            }
            if (name.endsWith("#once") && row[3] != null) {
                fence.add(new Stored(name + " repeats", number(row[3])));
            }
            events.add(new Event(new Stored(record, number(row[1])), fence));
        }
        return events;
    }

    private static long number(@Nullable String value) {
        return Long.parseLong(Objects.requireNonNull(value));
    }

    private long delete(List<Stored> rows) throws SQLException {
        long start = System.nanoTime();
        long deleted = switch (product) {
            case "PostgreSQL" -> database.update(POSTGRES_DELETE, arrays(rows));
            case "H2" -> database.update(H2_DELETE, arrays(rows));
            case "SQLite" -> database.update(SQLITE_DELETE, json(rows));
            // MySQL cannot lock the JSON table, and MariaDB has no OF.
            default ->
                database.update(
                        INNODB_DELETE.formatted(2 * PAGE_ROWS, product.equals("MySQL") ? "OF f" : ""), json(rows));
        };
        // SQLite's writers poll for the one lock of the database, and would otherwise seldom find it free.
        LockSupport.parkNanos(System.nanoTime() - start);
        return deleted;
    }

    private static Object[] arrays(List<Stored> rows) {
        return new Object[] {
            rows.stream().map(Stored::resource).toArray(String[]::new),
            rows.stream().map(Stored::token).toArray(Long[]::new)
        };
    }

    private static String json(List<Stored> rows) {
        return rows.stream()
                .map(row -> "[" + Json.string(row.resource()) + "," + row.token() + "]")
                .collect(Collectors.joining(",", "[", "]"));
    }
}
