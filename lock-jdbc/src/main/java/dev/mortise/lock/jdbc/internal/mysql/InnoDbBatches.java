package dev.mortise.lock.jdbc.internal.mysql;

import static dev.mortise.lock.jdbc.internal.mysql.MariaDbStatements.COLUMNS;
import static dev.mortise.lock.jdbc.internal.mysql.MariaDbStatements.MICROS;
import static dev.mortise.lock.jdbc.internal.mysql.MariaDbStatements.NOW;
import static dev.mortise.lock.jdbc.internal.mysql.MariaDbStatements.REQUESTED;
import static dev.mortise.lock.jdbc.internal.mysql.MariaDbStatements.ascii;
import static dev.mortise.lock.jdbc.internal.mysql.MariaDbStatements.onPrimary;
import static dev.mortise.lock.jdbc.internal.mysql.MariaDbStatements.until;

import dev.mortise.lock.jdbc.internal.connection.PreparedConnection;
import dev.mortise.lock.jdbc.internal.sql.BatchStatements;
import dev.mortise.lock.jdbc.internal.sql.Row;
import dev.mortise.lock.jdbc.internal.sql.StoredLayout;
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

    private final boolean mysql;
    private final String acquire;
    private final String release;
    private final String lookUp;

    /** For MySQL: selects the claims whose lease began at or after a time. */
    private final String granted;

    /** For MySQL: selects the live claims whose rows are not locked. */
    private final String releasable;

    InnoDbBatches(MariaDbStatements single, String strategy, boolean mysql) {
        this.mysql = mysql;
        String insert = "INSERT INTO " + single.table + COLUMNS;
        String row = single.table + " l FORCE INDEX (PRIMARY)";
        String named = " FROM " + row + " WHERE l.name = q.n";
        // The first read takes no lock, so a refused claim does not make the holder's renewal skip its row.
        acquire = insert + " SELECT q.n, " + StoredLayout.FORMAT + ", '" + strategy + "', " + MICROS + ", q.o, q.ms, "
                + until("q.ms") + " FROM (SELECT " + ascii("a.n") + " AS n, " + ascii("a.o") + " AS o, a.t AS ms FROM "
                + REQUESTED + ") q WHERE COALESCE((SELECT IF(l.owner IS NULL OR l.until_ms <= " + NOW
                + " OR l.owner = q.o, (SELECT 1" + named + " FOR UPDATE SKIP LOCKED) IS NOT NULL, 0)" + named + "), 1)"
                // MySQL warns of VALUES().
                + (mysql
                        ? single.grantIfFree("'" + strategy + "'", "q.o", "q.ms")
                        : single.grantIfFree() + " RETURNING name, owner, token");
        String rows = REQUESTED + " STRAIGHT_JOIN " + row + " ON l.name = " + ascii("a.n");
        String ownRows = rows + " AND l.owner = " + ascii("a.o") + " AND " + single.knownRow;
        String live = " FROM " + ownRows + " WHERE l.until_ms > " + NOW + single.skipLocked;
        granted = onPrimary("SELECT l.name, l.owner, l.token FROM " + ownRows
                + " WHERE l.lease_ms = a.t AND l.until_ms - l.lease_ms > ?");
        releasable = "SELECT l.name" + live;
        release = mysql
                ? "UPDATE " + ownRows + " SET l.owner = NULL"
                : insert + " SELECT l.name, l.format, l.strategy, l.token, l.owner, l.lease_ms, l.until_ms" + live
                        + " ON DUPLICATE KEY UPDATE owner = NULL RETURNING name";
        lookUp = onPrimary("SELECT l.format, l.strategy, l.owner, l.token, l.lease_ms, l.until_ms - " + NOW
                + " AS rest, l.name FROM " + rows);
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
        return db.query(lookUp, row -> Map.entry(row.getString(7), new Row(row)), json(claims));
    }

    private static String json(List<Entry> claims) {
        return claims.stream()
                .map(claim -> MariaDbStatements.json(claim.name(), claim.owner(), claim.leaseMillis()))
                .collect(Collectors.joining(",", "[", "]"));
    }
}
