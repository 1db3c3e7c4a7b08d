package dev.mortise.lock.jdbc.internal.postgres;

import static dev.mortise.lock.jdbc.internal.sql.StoredLayout.FORMAT;

import dev.mortise.lock.jdbc.internal.connection.Query;
import dev.mortise.lock.jdbc.internal.sql.Listing;
import dev.mortise.lock.jdbc.internal.sql.LockStatements;
import dev.mortise.lock.jdbc.internal.sql.Marks;
import dev.mortise.lock.jdbc.internal.sql.Pruning;
import dev.mortise.lock.jdbc.internal.sql.StatementTexts;
import dev.mortise.lock.jdbc.internal.sql.StoredLayout;
import dev.mortise.lock.spi.Grant;
import java.util.List;

/** PostgreSQL's statements for one lock table. */
public final class PostgresStatements implements LockStatements {
    /**
     * Not now(), which is the time of the transaction's start, before it waited for a row. Rounded down.
     */
    private static final String NOW = "floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint";

    private static final String MICROS = "floor(extract(epoch FROM clock_timestamp()) * 1000000)::bigint";

    /**
     * In the statement, so that it costs no round trip and ends with it, whatever the role, the database or a pool have
     * set. It is evaluated before the row is waited for.
     */
    static final String WAITS = "set_config('lock_timeout', ?, true)";

    /**
     * Part of every write that must last, whatever the role or the database has set: the commit waits for the disk and
     * for a synchronous standby, and the server warns if that wait is cancelled.
     */
    private static final String DURABLE =
            "set_config('synchronous_commit', 'on', true) || set_config('client_min_messages', 'warning', true)";

    private static String until(String lease) {
        return NOW + " + " + lease + " + 1";
    }

    private final String table;
    private final String strategy;
    private final String knownRow;
    private final StatementTexts texts;
    private final String renew;

    PostgresStatements(String table, String strategy) {
        this.table = table;
        this.strategy = strategy;
        knownRow = StoredLayout.isLockRow("l.");
        // Who would lose does not get as far as the row: locking it would be a write, with a commit on the disk.
        String acquire = acquireIf("NOT EXISTS (SELECT 1 FROM " + table
                + " l WHERE l.name = q.name AND l.owner <> q.owner" + " AND l.until_ms > " + NOW + ")");
        String lookUp = "SELECT l.format, l.strategy, l.owner, l.token, l.lease_ms, l.until_ms - (" + NOW + ") FROM "
                + table + " l WHERE l.name = ?";
        // Judged by the row as it was locked, not as the statement's snapshot has it. A row that the snapshot has with
        // this owner and token, and that was not to be locked, is unknown.
        renew = "WITH asked AS MATERIALIZED (SELECT a.name, a.owner, a.token, " + DURABLE + " AS durable"
                + " FROM unnest(?::text[], ?::text[], ?::bigint[]) AS a(name, owner, token)),"
                + " mine AS MATERIALIZED (SELECT l.name, l.owner, l.token, l.until_ms FROM asked a JOIN " + table + " l"
                + " ON l.name = a.name AND l.owner = a.owner AND l.token = a.token AND " + knownRow
                + " FOR NO KEY UPDATE OF l SKIP LOCKED),"
                + " renewed AS (UPDATE " + table + " l SET until_ms = " + until("l.lease_ms") + " FROM mine m"
                + " WHERE l.name = m.name AND m.until_ms > " + NOW + " RETURNING l.name, l.owner, l.token, l.lease_ms)"
                + " SELECT a.name, a.owner, a.token, r.lease_ms FROM asked a"
                + " LEFT JOIN renewed r USING (name, owner, token) LEFT JOIN mine m USING (name, owner, token)"
                + " LEFT JOIN " + table + " l ON l.name = a.name AND l.owner = a.owner AND l.token = a.token AND "
                + knownRow
                + " WHERE l.name IS NULL OR m.name IS NOT NULL";
        String release = "UPDATE " + table + " l SET owner = NULL"
                + " FROM (SELECT ?::text AS name, ?::text AS owner, " + WAITS + " AS waits,"
                // A release that a crash undoes is a lease that ends by itself: not worth a wait for the disk.
                + " set_config('synchronous_commit', 'off', true) AS soon) q"
                + " WHERE l.name = q.name AND l.owner = q.owner AND " + knownRow
                + " RETURNING CASE WHEN l.until_ms > " + NOW + " THEN 1 ELSE 0 END";
        // Locked first and judged then: an UPDATE alone judges before it waits, and again only if the row was changed.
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
        texts = new StatementTexts(
                acquire,
                lookUp,
                release,
                adopt,
                clamp,
                Pruning.of(table, NOW, "?"),
                Marks.of(table, "?", DURABLE + " IS NOT NULL"),
                Listing.of(table, NOW, "?"));
    }

    /** {@link StatementTexts#acquire} that gets as far as the row only where this holds. */
    String acquireIf(String condition) {
        return "INSERT INTO " + table + " AS l (name, format, strategy, token, owner, lease_ms, until_ms)"
                + " SELECT q.name, " + FORMAT + ", '" + strategy + "', " + MICROS + ", q.owner, q.lease, "
                + until("q.lease")
                + " FROM (SELECT ?::text AS name, ?::text AS owner, ?::bigint AS lease, " + WAITS + " AS waits, "
                + DURABLE + " AS durable) q"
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
        // One request that the system's buffers take, so that a server that reads nothing cannot make the sender wait.
        return 1024;
    }
}
