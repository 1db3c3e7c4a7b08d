package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.MariaDbSql.COLUMNS;
import static dev.mortise.lock.jdbc.MariaDbSql.MICROS;
import static dev.mortise.lock.jdbc.MariaDbSql.NOW;
import static dev.mortise.lock.jdbc.MariaDbSql.ascii;
import static dev.mortise.lock.jdbc.MariaDbSql.onPrimary;
import static dev.mortise.lock.jdbc.MariaDbSql.until;

/**
 * The statements of {@link MySqlDialect} that differ from MariaDB's. MySQL has no RETURNING, so a write reports its token
 * through {@code LAST_INSERT_ID(…)}. An UPDATE by primary key evaluates its condition after it has locked the row, and its
 * assignments from left to right.
 */
final class MySqlSql {
    static final String CLOCK = onPrimary("SELECT " + NOW + " AS ms");

    /** Its acquire takes an existing row; in: owner, owner, lease, name, owner. Its adopt: see {@link MySqlDialect#adopt}. */
    final Dialect.Statements statements;

    /** Creates a missing row. In: name, owner, lease, lease, name. */
    final String insert;

    /** In: the claims. */
    final String renew;

    /** The claims whose lease began at or after a time. In: the claims, the time. Out: as {@link Dialect#renew(List)}. */
    final String renewed;

    MySqlSql(MariaDbSql shared, String strategy) {
        String table = shared.table;
        String text = ascii("?");
        String next = "GREATEST(l.token + 1, " + MICROS + ")";
        String update = "UPDATE " + table + " l SET ";
        String granted = " l.owner = " + text + ", l.lease_ms = ?, l.until_ms = " + until("l.lease_ms")
                + " WHERE l.name = " + text + " AND " + shared.ours;
        String mine = " WHERE l.name = " + text + " AND l.owner = " + text + " AND " + shared.ours;
        String acquire = update + "l.token = LAST_INSERT_ID(IF(l.owner = " + text + " AND l.until_ms > " + NOW
                + ", l.token, " + next + ")), l.strategy = '" + strategy + "'," + granted
                + " AND (l.owner IS NULL OR l.until_ms <= " + NOW + " OR l.owner = " + text + ")";
        String adopt = update + "l.token = LAST_INSERT_ID(IF(l.owner = " + text + ", l.token, " + next + "))," + granted
                + " AND ((l.owner = " + text + " AND l.token = ?) OR l.owner = " + text + ") AND l.until_ms > " + NOW;
        String release = update + "l.owner = NULL" + mine;
        String clamp =
                update + "l.until_ms = " + until("l.lease_ms") + mine + " AND l.until_ms > " + until("l.lease_ms");
        statements = new Dialect.Statements(
                acquire,
                shared.statements.look(),
                release,
                adopt,
                clamp,
                shared.statements.pruning(),
                shared.statements.marks(),
                shared.statements.listing());
        insert = "INSERT INTO " + table + COLUMNS + " SELECT " + text + ", " + StoredLayout.FORMAT + ", '" + strategy
                + "', LAST_INSERT_ID(" + MICROS + "), " + text + ", ?, " + until("?")
                + " FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM " + table + " l WHERE l.name = " + text + ")";
        renew = shared.renewing + " ON DUPLICATE KEY UPDATE until_ms = " + until(table + ".lease_ms");
        renewed = onPrimary("SELECT l.name, l.owner, l.token, l.lease_ms FROM " + shared.ownRows
                + " WHERE l.until_ms - l.lease_ms > ?");
    }
}
