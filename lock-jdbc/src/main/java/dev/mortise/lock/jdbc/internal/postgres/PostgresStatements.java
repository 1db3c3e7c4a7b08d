package dev.mortise.lock.jdbc.internal.postgres;

import static dev.mortise.lock.jdbc.internal.sql.StoredLayout.FORMAT;

import dev.mortise.lock.jdbc.internal.connection.PreparedConnection;
import dev.mortise.lock.jdbc.internal.connection.Query;
import dev.mortise.lock.jdbc.internal.sql.Listing;
import dev.mortise.lock.jdbc.internal.sql.LockStatements;
import dev.mortise.lock.jdbc.internal.sql.Marks;
import dev.mortise.lock.jdbc.internal.sql.Pages;
import dev.mortise.lock.jdbc.internal.sql.Pruning;
import dev.mortise.lock.jdbc.internal.sql.StatementTexts;
import dev.mortise.lock.jdbc.internal.sql.StoredLayout;
import dev.mortise.lock.spi.Grant;
import java.sql.SQLException;
import java.util.List;

/** PostgreSQL's statements for one lock table. */
public final class PostgresStatements implements LockStatements {
    /**
     * The clock in milliseconds, rounded down. The function now() would give the transaction's start, before any wait
     * for a row.
     */
    static final String NOW = "floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint";

    private static final String MICROS = "floor(extract(epoch FROM clock_timestamp()) * 1000000)::bigint";

    /**
     * Sets the lock timeout inside a statement, before it waits for the row. That costs no round trip, overrides the
     * settings of the role, database and pool, and leaves nothing to restore.
     */
    static final String WAITS = "set_config('lock_timeout', ?, true)";

    /**
     * Part of every write that must last, whatever the role or the database has set: the commit waits for the disk and
     * for a synchronous standby, and the server warns if that wait is cancelled.
     */
    static final String DURABLE =
            "set_config('synchronous_commit', 'on', true) || set_config('client_min_messages', 'warning', true)";

    /** Part of a write that a crash may undo. */
    static final String NOT_DURABLE = "set_config('synchronous_commit', 'off', true)";

    private static String until(String lease) {
        return NOW + " + " + lease + " + 1";
    }

    private final String table;
    private final String strategy;
    private final String knownRow;
    private final StatementTexts texts;
    private final String renew;
    private final String durableRelease;

    final PostgresBatches batches;

    PostgresStatements(String table, String strategy) {
        this.table = table;
        this.strategy = strategy;
        knownRow = StoredLayout.isLockRow("l.");
        // NOT EXISTS stops a losing acquire before it locks the row, which would be a write and a flush to disk.
        String acquire = acquireIf("NOT EXISTS (SELECT 1 FROM " + table
                + " l WHERE l.name = q.name AND l.owner <> q.owner" + " AND l.until_ms > " + NOW + ")");
        String lookUp = "SELECT l.format, l.strategy, l.owner, l.token, l.lease_ms, l.until_ms - (" + NOW + ") FROM "
                + table + " l WHERE l.name = ?";
        // The renewal has no join, because the planner would expect one row and choose a quadratic loop. IS TRUE keeps
        // IN from becoming one.
        String askedRows = " FROM " + table + " l WHERE name = ANY (ARRAY(SELECT name FROM asked)) AND " + knownRow
                + " AND ((name, owner, token) IN (SELECT name, owner, token FROM asked)) IS TRUE";
        // The expiry is tested on the locked row, not on the statement's snapshot. A claim whose row matches in the
        // snapshot but could not be locked is omitted, because its state is unknown.
        renew = "WITH asked AS MATERIALIZED (SELECT a.name, a.owner, a.token, " + DURABLE + " AS durable"
                + " FROM unnest(?::text[], ?::text[], ?::bigint[]) AS a(name, owner, token)),"
                + " mine AS MATERIALIZED (SELECT name, owner, token, until_ms" + askedRows
                + " FOR NO KEY UPDATE SKIP LOCKED),"
                + " renewed AS (UPDATE " + table + " SET until_ms = " + until("lease_ms")
                + " WHERE name = ANY (ARRAY(SELECT name FROM mine WHERE until_ms > " + NOW + "))"
                + " RETURNING name, owner, token, lease_ms)"
                + " SELECT name, owner, token, lease_ms FROM renewed"
                + " UNION ALL SELECT name, owner, token, NULL FROM mine WHERE name NOT IN (SELECT name FROM renewed)"
                + " UNION ALL SELECT name, owner, token, NULL FROM asked"
                + " WHERE (name, owner, token) NOT IN (SELECT name, owner, token" + askedRows + ")";
        String release = releaseWith(NOT_DURABLE);
        durableRelease = releaseWith(DURABLE);
        // Lock the row before testing it. A plain UPDATE tests before it waits, and again only if the row changed.
        String adopt =
                "WITH q AS MATERIALIZED (SELECT ?::text AS name, ?::text AS held, ?::bigint AS token, ?::text AS heir,"
                        + " ?::bigint AS lease, " + WAITS + " AS waits, " + DURABLE + " AS durable),"
                        + " mine AS MATERIALIZED (SELECT l.name, l.owner, l.token, l.until_ms FROM q JOIN " + table
                        + " l"
                        + " ON l.name = q.name WHERE " + knownRow
                        + " AND ((l.owner = q.held AND l.token = q.token) OR l.owner = q.heir) FOR NO KEY UPDATE OF l)"
                        + " UPDATE " + table + " l SET"
                        + " token = CASE WHEN m.owner = q.heir THEN m.token ELSE greatest(m.token + 1, " + MICROS
                        + ") END,"
                        + " owner = q.heir, lease_ms = q.lease, until_ms = " + until("q.lease")
                        + " FROM q, mine m WHERE l.name = m.name AND m.until_ms > " + NOW
                        + " RETURNING l.token";
        String clamp = "UPDATE " + table + " l SET until_ms = " + until("l.lease_ms")
                + " FROM (SELECT ?::text AS name, ?::text AS owner, " + WAITS + " AS waits) q"
                + " WHERE l.name = q.name AND l.owner = q.owner AND " + knownRow
                + " AND l.until_ms > " + until("l.lease_ms")
                + " RETURNING 1";
        Pages pages = new Pages(table, "?");
        // The commit waits for neither disk nor standby, because it would keep the rows locked meanwhile.
        String prune = "DELETE FROM " + table + " WHERE name = ANY (ARRAY(SELECT m.name FROM unnest(?::text[]) AS q(n),"
                + " LATERAL (SELECT name FROM " + table + " WHERE name = q.n AND " + Pruning.unused(NOW)
                + " FOR UPDATE SKIP LOCKED) m))"
                + " AND " + NOT_DURABLE + " IS NOT NULL";
        texts = new StatementTexts(
                acquire,
                lookUp,
                release,
                adopt,
                clamp,
                new Pruning(pages, NOW, prune, names -> names.toArray(String[]::new)),
                Marks.of(table, "?", DURABLE + " IS NOT NULL"),
                new Listing(pages, NOW, true));
        batches = new PostgresBatches(this, table);
    }

    private String releaseWith(String durability) {
        return "UPDATE " + table + " l SET owner = NULL FROM (SELECT ?::text AS name, ?::text AS owner, " + WAITS
                + " AS waits, " + durability + " AS durability) q" + " WHERE l.name = q.name AND l.owner = q.owner AND "
                + knownRow + " RETURNING CASE WHEN l.until_ms > " + NOW + " THEN 1 ELSE 0 END";
    }

    @Override
    public boolean releaseDurably(PreparedConnection db, String name, String owner) throws SQLException {
        return db.change(durableRelease, r -> r.getInt(1) == 1, name, owner).contains(true);
    }

    /** Returns a variant of {@link StatementTexts#acquire} that touches the row only if the condition holds. */
    String acquireIf(String condition) {
        return upsert("?::text AS name, ?::text AS owner, ?::bigint AS lease, " + WAITS + " AS waits", "", condition);
    }

    /** Acquires each claim {@code q} that the columns and the FROM clause select, if the condition holds for it. */
    String upsert(String columns, String from, String condition) {
        return "INSERT INTO " + table + " AS l (name, format, strategy, token, owner, lease_ms, until_ms)"
                + " SELECT q.name, " + FORMAT + ", '" + strategy + "', " + MICROS + ", q.owner, q.lease, "
                + until("q.lease")
                + " FROM (SELECT " + columns + ", " + DURABLE + " AS durable" + from + ") q"
                + " WHERE " + condition
                + " ON CONFLICT (name) DO UPDATE SET"
                + " token = CASE WHEN l.owner = excluded.owner AND l.until_ms > " + NOW + " THEN l.token"
                + " ELSE greatest(l.token + 1, " + MICROS + ") END,"
                + " strategy = excluded.strategy, owner = excluded.owner, lease_ms = excluded.lease_ms, until_ms = "
                + until("excluded.lease_ms")
                + " WHERE " + knownRow
                + " AND (l.owner IS NULL OR l.until_ms <= " + NOW + " OR l.owner = excluded.owner)"
                + " RETURNING l.token";
    }

    @Override
    public StatementTexts texts() {
        return texts;
    }

    @Override
    public boolean limitsWaits() {
        return true;
    }

    @Override
    public Query renew(List<Grant> grants) {
        return new Query(renew, LockStatements.renewalArrays(grants));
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
