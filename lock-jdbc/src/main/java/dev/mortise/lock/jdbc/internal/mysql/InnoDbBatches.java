package dev.mortise.lock.jdbc.internal.mysql;

import static dev.mortise.lock.jdbc.internal.mysql.MariaDbStatements.onPrimary;

import dev.mortise.lock.jdbc.internal.connection.PreparedConnection;
import dev.mortise.lock.jdbc.internal.sql.BatchStatements;
import dev.mortise.lock.jdbc.internal.sql.Row;
import dev.mortise.lock.jdbc.internal.sql.Sql;
import java.sql.SQLException;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;

/** The batches of MariaDB and MySQL. MySQL has no RETURNING, so it needs reads to learn what a write did. */
final class InnoDbBatches implements BatchStatements {
    /** The SQLSTATE of a commit whose outcome is unknown. */
    private static final String UNKNOWN = "08007";

    /** The first read takes no lock, so a refused claim does not make the holder's renewal skip its row. */
    private static final String ACQUIRE = """
            INSERT INTO {table} {columns}
            SELECT q.n, {format}, '{strategy}', {micros}, q.o, q.ms, {now} + q.ms + 1
            FROM (SELECT {askedName} AS n, {askedOwner} AS o, a.t AS ms FROM {requested}) q
            WHERE COALESCE((
                SELECT IF(l.owner IS NULL OR l.until_ms <= {now} OR l.owner = q.o,
                          (SELECT 1 FROM {rows} WHERE l.name = q.n FOR UPDATE SKIP LOCKED) IS NOT NULL, 0)
                FROM {rows} WHERE l.name = q.n), 1)
            {grantIfFree}""";

    /** Selects the claims whose lease began at or after a time. */
    private static final String MYSQL_GRANTED = """
            SELECT l.name, l.owner, l.token FROM {requested} STRAIGHT_JOIN {rows} ON {isClaimed} AND {knownRow}
            WHERE l.lease_ms = a.t AND l.until_ms - l.lease_ms > ?""";

    /** Selects the live claims whose rows are not locked. */
    private static final String MYSQL_RELEASABLE = """
            SELECT l.name FROM {requested} STRAIGHT_JOIN {rows} ON {isClaimed} AND {knownRow}
            WHERE l.until_ms > {now} {skipLocked}""";

    private static final String MYSQL_RELEASE = """
            UPDATE {requested} STRAIGHT_JOIN {rows} ON {isClaimed} AND {knownRow} SET l.owner = NULL""";

    private static final String MARIADB_RELEASE = """
            INSERT INTO {table} {columns}
            SELECT l.name, l.format, l.strategy, l.token, l.owner, l.lease_ms, l.until_ms
            FROM {requested} STRAIGHT_JOIN {rows} ON {isClaimed} AND {knownRow}
            WHERE l.until_ms > {now} {skipLocked}
            ON DUPLICATE KEY UPDATE owner = NULL RETURNING name""";

    private static final String LOOK_UP = """
            SELECT l.format, l.strategy, l.owner, l.token, l.lease_ms, l.until_ms - {now} AS rest, l.until_ms, l.name
            FROM {requested} STRAIGHT_JOIN {rows} ON l.name = {askedName}""";

    private final boolean mysql;
    private final String acquire;
    private final String granted;
    private final String releasable;
    private final String release;
    private final String lookUp;

    InnoDbBatches(Sql sql, boolean mysql) {
        this.mysql = mysql;
        acquire = sql.fill(mysql ? ACQUIRE : ACQUIRE + " RETURNING name, owner, token");
        granted = onPrimary(sql.fill(MYSQL_GRANTED));
        releasable = sql.fill(MYSQL_RELEASABLE);
        release = sql.fill(mysql ? MYSQL_RELEASE : MARIADB_RELEASE);
        lookUp = onPrimary(sql.fill(LOOK_UP));
    }

    @Override
    public List<Map.Entry<String, Long>> acquire(PreparedConnection db, List<Entry> claims) throws SQLException {
        record Written(String name, String owner, long token) {}
        PreparedConnection.Reader<Written> reader =
                row -> new Written(row.getString(1), Objects.requireNonNullElse(row.getString(2), ""), row.getLong(3));
        String json = json(claims);
        List<Written> rows;
        if (mysql) {
            long before = MySqlStatements.clock(db);
            db.update(acquire, json);
            try {
                rows = db.query(granted, reader, json, before);
            } catch (SQLException e) {
                throw new SQLException("the result of a write could not be read: " + e.getMessage(), UNKNOWN, e);
            }
        } else {
            rows = db.query(acquire, reader, json);
        }
        // RETURNING also lists a row that another client has acquired first.
        Map<String, String> owners = claims.stream().collect(Collectors.toMap(Entry::name, Entry::owner));
        return rows.stream()
                .filter(row -> row.owner().equals(owners.get(row.name())))
                .map(row -> Map.entry(row.name(), row.token()))
                .toList();
    }

    @Override
    public List<String> release(PreparedConnection db, List<Entry> claims, boolean durable) throws SQLException {
        if (!mysql) {
            return db.query(release, row -> row.getString(1), json(claims));
        }
        List<String> names = db.query(releasable, row -> row.getString(1), json(claims));
        Set<String> live = new HashSet<>(names);
        if (!names.isEmpty()
                && db.update(
                                release,
                                json(claims.stream()
                                        .filter(each -> live.contains(each.name()))
                                        .toList()))
                        != names.size()) {
            throw new SQLException("another client ended one of the locks during their release", UNKNOWN);
        }
        return names;
    }

    @Override
    public List<Map.Entry<String, Row>> lookUp(PreparedConnection db, List<Entry> claims) throws SQLException {
        return db.query(lookUp, row -> Map.entry(row.getString(8), new Row(row)), json(claims));
    }

    private static String json(List<Entry> claims) {
        return claims.stream()
                .map(claim -> MariaDbStatements.json(claim.name(), claim.owner(), claim.leaseMillis()))
                .collect(Collectors.joining(",", "[", "]"));
    }
}
