package dev.mortise.lock.jdbc.internal.postgres;

import static dev.mortise.lock.jdbc.internal.postgres.PostgresStatements.NOW;

import dev.mortise.lock.jdbc.internal.connection.PreparedConnection;
import dev.mortise.lock.jdbc.internal.sql.BatchStatements;
import dev.mortise.lock.jdbc.internal.sql.Row;
import dev.mortise.lock.jdbc.internal.sql.StoredLayout;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;

/**
 * PostgreSQL's batches. Each row is found by a subquery of its own. A join could be planned as a scan while the table is
 * small, and the plan would stay as the table grows.
 */
final class PostgresBatches implements BatchStatements {
    /** An insert cannot skip another transaction's uncommitted insert of the same name, so it waits only briefly. */
    private static final String WAITS = "set_config('lock_timeout', '100', true)";

    private static final String SKIP_LOCKED = " FOR NO KEY UPDATE SKIP LOCKED";

    private final String acquire;
    private final String release;
    private final String lookUp;

    PostgresBatches(PostgresStatements single, String table) {
        String row = " FROM " + table + " l WHERE l.name = q.name";
        acquire = single.upsert(
                        "a.*, " + WAITS + " AS waits",
                        " FROM unnest(?::text[], ?::text[], ?::bigint[]) AS a(name, owner, lease)",
                        "coalesce((SELECT EXISTS (SELECT 1" + row + " AND (l.owner IS NULL OR l.until_ms <= " + NOW
                                + " OR l.owner = q.owner)" + SKIP_LOCKED + ")" + row + "), true)")
                + ", l.name";
        // The subquery has locked the row, so the insert always becomes an update.
        release = "INSERT INTO " + table + " AS l (name, format, strategy, token, lease_ms, until_ms) SELECT m.*"
                + " FROM (SELECT a.*, " + WAITS + " AS waits, CASE WHEN ?::boolean THEN " + PostgresStatements.DURABLE
                + " ELSE " + PostgresStatements.NOT_DURABLE + " END AS durability"
                + " FROM unnest(?::text[], ?::text[]) AS a(name, owner)) q,"
                + " LATERAL (SELECT l.name, l.format, l.strategy, l.token, l.lease_ms, l.until_ms" + row
                + " AND l.owner = q.owner AND " + StoredLayout.isLockRow("l.") + " AND l.until_ms > " + NOW
                + SKIP_LOCKED + ") m ON CONFLICT (name) DO UPDATE SET owner = NULL RETURNING l.name";
        lookUp = "SELECT m.* FROM unnest(?::text[]) AS q(name), LATERAL (SELECT l.format, l.strategy, l.owner, l.token,"
                + " l.lease_ms, l.until_ms - (" + NOW + "), l.name" + row + " LIMIT 1) m";
    }

    @Override
    public List<Map.Entry<String, Long>> acquire(PreparedConnection db, List<Entry> claims) throws SQLException {
        Long[] leases = claims.stream().map(Entry::leaseMillis).toArray(Long[]::new);
        return db.query(
                acquire, row -> Map.entry(row.getString(2), row.getLong(1)), names(claims), owners(claims), leases);
    }

    @Override
    public List<String> release(PreparedConnection db, List<Entry> claims, boolean durable) throws SQLException {
        return db.query(release, row -> row.getString(1), durable, names(claims), owners(claims));
    }

    @Override
    public List<Map.Entry<String, Row>> lookUp(PreparedConnection db, List<Entry> claims) throws SQLException {
        return db.query(lookUp, row -> Map.entry(row.getString(7), new Row(row)), names(claims));
    }

    private static Object names(List<Entry> claims) {
        return claims.stream().map(Entry::name).toArray(String[]::new);
    }

    private static Object owners(List<Entry> claims) {
        return claims.stream().map(Entry::owner).toArray(String[]::new);
    }
}
