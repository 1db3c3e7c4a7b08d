package dev.mortise.lock.jdbc.internal.mysql;

import static dev.mortise.lock.jdbc.internal.sql.StoredLayout.FORMAT;

import dev.mortise.lock.jdbc.internal.connection.PreparedConnection;
import dev.mortise.lock.jdbc.internal.connection.Query;
import dev.mortise.lock.jdbc.internal.sql.Json;
import dev.mortise.lock.jdbc.internal.sql.Listing;
import dev.mortise.lock.jdbc.internal.sql.LockStatements;
import dev.mortise.lock.jdbc.internal.sql.LockTable;
import dev.mortise.lock.jdbc.internal.sql.Marks;
import dev.mortise.lock.jdbc.internal.sql.Pages;
import dev.mortise.lock.jdbc.internal.sql.Pruning;
import dev.mortise.lock.jdbc.internal.sql.StatementTexts;
import dev.mortise.lock.jdbc.internal.sql.StoredLayout;
import dev.mortise.lock.spi.Grant;
import java.sql.SQLException;
import java.util.List;
import java.util.stream.Collectors;

/**
 * The statements of {@link MariaDbDialect} for one table. {@link MySqlStatements} shares those without RETURNING.
 *
 * <p>MariaDB has INSERT … RETURNING, but no UPDATE … RETURNING before version 13. An update is therefore written as an
 * insert of the same row: its SELECT locks the row by primary key and tests it once, and the duplicate key turns the
 * insert into an update.
 */
public final class MariaDbStatements implements LockStatements {
    /**
     * Zero, or an overflow error on a read-only server. The server itself lets users with administrative rights write, so
     * a demoted primary would go on granting locks.
     */
    private static final String REFUSE_READ_ONLY =
            "(9223372036854775807 + (CONCAT(@@read_only) NOT IN ('0', 'OFF')) - 9223372036854775807)";

    /**
     * The clock in microseconds since 1970; fails on a read-only server. The statement's time zone must be UTC. NOW()
     * is unsuitable, because it is read before the wait for a row and a session can set it. UNIX_TIMESTAMP ends in 2038
     * before version 11.5.
     */
    static final String MICROS =
            "(TIMESTAMPDIFF(MICROSECOND, '1970-01-01 00:00:00', SYSDATE(6)) + " + REFUSE_READ_ONLY + ")";

    /** The clock in milliseconds, rounded down. */
    static final String NOW = "(" + MICROS + " DIV 1000)";

    static final String COLUMNS = " (name, format, strategy, token, owner, lease_ms, until_ms)";

    /**
     * The table {@code a} of the claims in a JSON parameter: name, owner and a number. The conversion is needed because
     * with NO_BACKSLASH_ESCAPES, Connector/J sends text that has quotes as a binary string.
     */
    static final String REQUESTED =
            "JSON_TABLE(CONVERT(? USING utf8mb4), '$[*]' COLUMNS (n varchar(1536) PATH '$[0]', o varchar(128) PATH '$[1]',"
                    + " t bigint PATH '$[2]')) a";

    static String until(String lease) {
        return NOW + " + " + lease + " + 1";
    }

    /** Makes a value compare with the columns' collation instead of the connection's. */
    static String ascii(String value) {
        return "CONVERT(" + value + " USING ascii) COLLATE ascii_bin";
    }

    /** Makes a proxy that splits reads from writes send this query to the primary. It locks no row. */
    static String onPrimary(String select) {
        return "SELECT * FROM (" + select + ") r FOR UPDATE";
    }

    private static String quoted(String name) {
        return '`' + name.replace("`", "``") + '`';
    }

    final String table;

    /** The prefix of the columns of the row that an upsert changes. */
    private final String target;

    /** The clause that locks the rows {@code l} of a join, and omits those that are locked. */
    final String skipLocked;

    final InnoDbBatches batches;

    /** The condition that row {@code l} has a known format and strategy. */
    final String knownRow;

    /** The join of the claims in a JSON parameter with their rows, whose alias is {@code l}. */
    final String ownRows;

    /** The renewal statement without its ON DUPLICATE KEY clause. */
    final String renewing;

    /**
     * The acquire statement without the initial read. That read keeps losers from locking the row, but adds half to the
     * cost.
     */
    final String acquireAtOnce;

    /** Frees the name if this owner's claim is live. Takes name and owner. */
    final String releaseLive;

    /**
     * The acquire statement of the strategy {@code advisory}. It writes the row only if this session holds the server's
     * advisory lock of the given key. Its parameters are name, owner, lease, lease, key and owner.
     */
    final String take;

    private final StatementTexts texts;
    public final String renew;
    public final String ended;

    public MariaDbStatements(String database, String tableName, String strategy, boolean mysql) {
        // MySQL cannot lock the JSON table, and MariaDB has no OF.
        skipLocked = mysql ? " FOR UPDATE OF l SKIP LOCKED" : " FOR UPDATE SKIP LOCKED";
        table = quoted(database) + "." + (tableName.equals(LockTable.DEFAULT_NAME) ? tableName : quoted(tableName));
        knownRow = StoredLayout.isLockRow("l.");
        String insert = "INSERT INTO " + table + COLUMNS;
        target = quoted(tableName) + ".";
        String judge = grantIfFree() + " RETURNING IF(owner = " + ascii("?") + ", token, NULL)";
        String values = ascii("?") + ", " + FORMAT + ", '" + strategy + "', " + MICROS + ", " + ascii("?") + ", ?, "
                + until("?");
        acquireAtOnce = insert + " VALUES (" + values + ")" + judge;
        // NOT EXISTS stops a losing acquire before it locks the row, which could make it wait for another transaction.
        String acquire = insert + " SELECT q.n, " + FORMAT + ", '" + strategy + "', " + MICROS + ", q.o, q.ms, "
                + until("q.same") + " FROM (SELECT " + ascii("?") + " AS n, " + ascii("?")
                + " AS o, ? AS ms, ? AS same) q WHERE NOT EXISTS (SELECT 1 FROM " + table
                + " l WHERE l.name = q.n AND l.owner <> q.o AND l.until_ms > " + NOW + ")" + judge;
        take = insert + " SELECT " + values + " FROM DUAL WHERE IS_USED_LOCK(?) = CONNECTION_ID()" + judge;
        String lookUp = onPrimary("SELECT format, strategy, owner, token, lease_ms, until_ms - " + NOW
                + " AS rest FROM " + table + " WHERE name = " + ascii("?"));
        String match =
                "l.name = " + ascii("a.n") + " AND l.owner = " + ascii("a.o") + " AND l.token = a.t AND " + knownRow;
        // Without FORCE INDEX, a small table would be scanned and each row briefly locked, so concurrent renewals would
        // skip it.
        String row = table + " l FORCE INDEX (PRIMARY)";
        String same = " SELECT l.name, l.format, l.strategy, l.token, l.owner, l.lease_ms, ";
        ownRows = REQUESTED + " STRAIGHT_JOIN " + row + " ON " + match;
        renewing = insert + same + until("l.lease_ms") + " FROM " + ownRows + " WHERE l.until_ms > " + NOW + skipLocked;
        renew = renewing
                + " ON DUPLICATE KEY UPDATE until_ms = VALUES(until_ms) RETURNING name, owner, token, lease_ms";
        // A claim has ended if no row has its owner and token, or if its row has expired and is not locked by a renewal
        // in progress.
        ended = onPrimary("SELECT a.n, a.o, a.t, NULL AS ms FROM " + REQUESTED + " LEFT JOIN " + row + " ON " + match
                + " WHERE l.name IS NULL UNION ALL (SELECT a.n, a.o, a.t, NULL FROM " + ownRows
                + " WHERE l.until_ms <= " + NOW + skipLocked + ")");
        String mine = " FROM " + table + " l WHERE l.name = " + ascii("?") + " AND l.owner = " + ascii("?") + " AND "
                + knownRow;
        String release = insert + same + "l.until_ms" + mine + " FOR UPDATE"
                + " ON DUPLICATE KEY UPDATE owner = NULL RETURNING IF(until_ms > " + NOW + ", 1, 0)";
        releaseLive = "UPDATE " + table + " l SET owner = NULL WHERE l.name = " + ascii("?") + " AND l.owner = "
                + ascii("?") + " AND " + knownRow + " AND l.until_ms > " + NOW;
        String adopt = insert + " SELECT l.name, l.format, l.strategy,"
                + " IF(l.owner = q.heir, l.token, GREATEST(l.token + 1, " + MICROS + ")), q.heir, q.ms, "
                + until("q.ms") + " FROM (SELECT " + ascii("?") + " AS n, " + ascii("?") + " AS held, ? AS t, "
                + ascii("?") + " AS heir, ? AS ms) q STRAIGHT_JOIN " + table + " l ON l.name = q.n WHERE " + knownRow
                + " AND ((l.owner = q.held AND l.token = q.t) OR l.owner = q.heir) AND l.until_ms > " + NOW
                + " FOR UPDATE ON DUPLICATE KEY UPDATE token = VALUES(token), owner = VALUES(owner),"
                + " lease_ms = VALUES(lease_ms), until_ms = VALUES(until_ms) RETURNING token";
        String clamp = insert + same + until("l.lease_ms") + mine + " AND l.until_ms > " + until("l.lease_ms")
                + " FOR UPDATE ON DUPLICATE KEY UPDATE until_ms = VALUES(until_ms) RETURNING 1";
        Marks marks = Marks.of(table, ascii("?"), REFUSE_READ_ONLY + " = 0");
        Pages pages = new Pages(table, ascii("?"));
        // DELETE has no SKIP LOCKED. The LIMIT keeps the subquery that has it from being merged into the join.
        String prune = "DELETE " + table
                + " FROM (SELECT l.name AS n, l.token AS t FROM JSON_TABLE(CONVERT(? USING utf8mb4),"
                + " '$[*]' COLUMNS (n varchar(1536) PATH '$')) a STRAIGHT_JOIN " + row + " ON l.name = " + ascii("a.n")
                + " WHERE " + Pruning.unused(NOW) + " LIMIT " + Pruning.STEP + skipLocked + ") q STRAIGHT_JOIN " + table
                + " FORCE INDEX (PRIMARY) ON name = q.n AND token = q.t";
        texts = new StatementTexts(
                acquire,
                lookUp,
                release,
                adopt,
                clamp,
                new Pruning(pages, NOW, prune, Json::array),
                new Marks(marks.raise(), onPrimary(marks.read()), marks.insert(), marks.confirm()),
                new Listing(pages, NOW, null, MariaDbStatements::onPrimary, false));
        batches = new InnoDbBatches(this, strategy, mysql);
    }

    String grantIfFree() {
        return grantIfFree("VALUES(strategy)", "VALUES(owner)", "VALUES(lease_ms)");
    }

    /**
     * Returns the clause that grants an existing row. The first assignment tests the locked row and records the result in
     * the token's sign. Later assignments, which run from left to right, read that sign, because each would read the clock
     * anew.
     */
    String grantIfFree(String strategy, String owner, String lease) {
        String t = target;
        return " ON DUPLICATE KEY UPDATE"
                + " token = IF(" + StoredLayout.isLockRow(t) + " AND (" + t + "owner IS NULL OR " + t
                + "owner = " + owner + " OR " + t + "until_ms <= " + NOW + "),"
                + " IF(" + t + "owner = " + owner + " AND " + t + "until_ms > " + NOW + ", " + t + "token,"
                + " GREATEST(" + t + "token + 1, " + MICROS + ")), -" + t + "token),"
                + " strategy = IF(" + t + "token > 0, " + strategy + ", " + t + "strategy),"
                + " owner = IF(" + t + "token > 0, " + owner + ", " + t + "owner),"
                + " lease_ms = IF(" + t + "token > 0, " + lease + ", " + t + "lease_ms),"
                + " until_ms = IF(" + t + "token > 0, " + until(lease) + ", " + t + "until_ms),"
                + " token = ABS(" + t + "token)";
    }

    @Override
    public StatementTexts texts() {
        return texts;
    }

    @Override
    public boolean limitsWaits() {
        return false;
    }

    @Override
    public Object[] acquireParameters(String name, String owner, long leaseMillis) {
        return new Object[] {name, owner, leaseMillis, leaseMillis, owner};
    }

    @Override
    public String acquireAtOnce() {
        return acquireAtOnce;
    }

    /**
     * Tries a plain update first, which matches only a live claim. The general statement then clears an expired one.
     */
    @Override
    public boolean release(PreparedConnection db, String name, String owner) throws SQLException {
        return db.update(releaseLive, name, owner) == 1 || LockStatements.super.release(db, name, owner);
    }

    @Override
    public Query renew(List<Grant> grants) {
        return new Query(renew, List.of(json(grants)));
    }

    @Override
    public Query ended(List<Grant> grants) {
        String requested = json(grants);
        return new Query(ended, List.of(requested, requested));
    }

    /** Returns the grants as JSON arrays of name, owner and token, all in printable ASCII. */
    static String json(List<Grant> grants) {
        return grants.stream()
                .map(grant -> json(StoredLayout.encode(grant.name()), grant.owner(), grant.token()))
                .collect(Collectors.joining(",", "[", "]"));
    }

    /** Returns one row of {@link #REQUESTED}. */
    static String json(String name, String owner, long number) {
        return "[" + Json.string(name) + "," + Json.string(owner) + "," + number + "]";
    }

    @Override
    public boolean omitsEndedClaims() {
        return false;
    }

    @Override
    public int maxBatchSize() {
        // The request must fit in the socket buffers, so that a server that stops reading cannot block the sender.
        return 1024;
    }
}
