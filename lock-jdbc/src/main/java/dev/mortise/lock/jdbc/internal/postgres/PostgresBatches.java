package dev.mortise.lock.jdbc.internal.postgres;

import dev.mortise.lock.jdbc.internal.connection.PreparedConnection;
import dev.mortise.lock.jdbc.internal.sql.BatchStatements;
import dev.mortise.lock.jdbc.internal.sql.Row;
import dev.mortise.lock.jdbc.internal.sql.Sql;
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

    private static final String CLAIMS = """
            SELECT a.*, {waits} AS waits, {durable} AS durable
            FROM unnest(?::text[], ?::text[], ?::bigint[]) AS a(name, owner, lease)""";

    /** Whether the row is missing, or is available and could be locked at once. */
    private static final String MAY_ACQUIRE = """
            coalesce((
                SELECT EXISTS (
                    SELECT 1 FROM {table} l
                    WHERE l.name = q.name AND (l.owner IS NULL OR l.until_ms <= {now} OR l.owner = q.owner)
                    FOR NO KEY UPDATE SKIP LOCKED)
                FROM {table} l WHERE l.name = q.name), true)""";

    /** The subquery has locked the row, so the insert always becomes an update. */
    private static final String RELEASE = """
            INSERT INTO {table} AS l (name, format, strategy, token, lease_ms, until_ms)
            SELECT m.*
            FROM (SELECT a.*, {waits} AS waits, CASE WHEN ?::boolean THEN {durable} ELSE {notDurable} END AS durability
                  FROM unnest(?::text[], ?::text[]) AS a(name, owner)) q,
            LATERAL (SELECT l.name, l.format, l.strategy, l.token, l.lease_ms, l.until_ms FROM {table} l
                     WHERE l.name = q.name AND l.owner = q.owner AND {knownRow} AND l.until_ms > {now}
                     FOR NO KEY UPDATE SKIP LOCKED) m
            ON CONFLICT (name) DO UPDATE SET owner = NULL
            RETURNING l.name""";

    private static final String LOOK_UP = """
            SELECT m.* FROM unnest(?::text[]) AS q(name),
            LATERAL (SELECT l.format, l.strategy, l.owner, l.token, l.lease_ms, l.until_ms - ({now}), l.until_ms, l.name
                     FROM {table} l WHERE l.name = q.name LIMIT 1) m""";

    private final String acquire;
    private final String release;
    private final String lookUp;

    PostgresBatches(Sql single) {
        Sql sql = single.with("waits", WAITS);
        acquire = sql.with("claims", sql.fill(CLAIMS))
                .with("condition", sql.fill(MAY_ACQUIRE))
                .fill(PostgresStatements.ACQUIRE + ", l.name");
        release = sql.fill(RELEASE);
        lookUp = sql.fill(LOOK_UP);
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
        return db.query(lookUp, row -> Map.entry(row.getString(8), new Row(row)), names(claims));
    }

    private static Object names(List<Entry> claims) {
        return claims.stream().map(Entry::name).toArray(String[]::new);
    }

    private static Object owners(List<Entry> claims) {
        return claims.stream().map(Entry::owner).toArray(String[]::new);
    }
}
