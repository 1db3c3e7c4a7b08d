package dev.mortise.lock.jdbc.internal.h2;

import static dev.mortise.lock.jdbc.internal.sql.StoredLayout.FORMAT;
import static dev.mortise.lock.jdbc.internal.sql.StoredLayout.TABLE;

import dev.mortise.lock.jdbc.internal.connection.Query;
import dev.mortise.lock.jdbc.internal.sql.Listing;
import dev.mortise.lock.jdbc.internal.sql.LockStatements;
import dev.mortise.lock.jdbc.internal.sql.Marks;
import dev.mortise.lock.jdbc.internal.sql.Pages;
import dev.mortise.lock.jdbc.internal.sql.Pruning;
import dev.mortise.lock.jdbc.internal.sql.StatementTexts;
import dev.mortise.lock.jdbc.internal.sql.StoredLayout;
import dev.mortise.lock.spi.Grant;
import java.util.List;
import java.util.function.UnaryOperator;

/** H2's statements for one lock table. */
final class H2Statements implements LockStatements {
    private static final String KNOWN_ROW = StoredLayout.isLockRow("l.");

    /** The database's clock in milliseconds, rounded down. */
    private static final String NOW = "CAST(FLOOR(EXTRACT(EPOCH FROM CURRENT_TIMESTAMP) * 1000) AS BIGINT)";

    private static final String MICROS = "CAST(FLOOR(EXTRACT(EPOCH FROM CURRENT_TIMESTAMP) * 1000000) AS BIGINT)";

    private static String until(String lease) {
        return NOW + " + " + lease + " + 1";
    }

    private final StatementTexts texts;
    private final String renew;

    H2Statements(String table) {
        String acquire = "SELECT token FROM FINAL TABLE (MERGE INTO " + table
                + " l USING (SELECT CAST(? AS VARCHAR(1536)) AS n,"
                + " CAST(? AS VARCHAR(128)) AS o, CAST(? AS BIGINT) AS ms) q ON l.name = q.n"
                + " WHEN MATCHED AND " + KNOWN_ROW + " AND (l.owner IS NULL OR l.until_ms <= " + NOW
                + " OR l.owner = q.o)"
                + " THEN UPDATE SET token = CASE WHEN l.owner = q.o AND l.until_ms > " + NOW + " THEN l.token"
                + " ELSE GREATEST(l.token + 1, " + MICROS + ") END,"
                + " strategy = '" + TABLE + "', owner = q.o, lease_ms = q.ms, until_ms = " + until("q.ms")
                + " WHEN NOT MATCHED THEN INSERT (name, format, strategy, token, owner, lease_ms, until_ms)"
                + " VALUES (q.n, " + FORMAT + ", '" + TABLE + "', " + MICROS + ", q.o, q.ms, " + until("q.ms") + "))";
        String lookUp = "SELECT format, strategy, owner, token, lease_ms, until_ms - " + NOW + " FROM " + table
                + " WHERE name = ?";
        // The join loops over the grants, and finds each row by its primary key.
        renew = "SELECT name, owner, token, lease_ms FROM FINAL TABLE (MERGE INTO " + table + " l USING (SELECT * FROM"
                + " UNNEST(CAST(? AS VARCHAR(1536) ARRAY), CAST(? AS VARCHAR(128) ARRAY), CAST(? AS BIGINT ARRAY))"
                + " AS a(n, o, t)) q ON l.name = q.n AND l.owner = q.o AND l.token = q.t"
                + " WHEN MATCHED AND " + KNOWN_ROW + " AND l.until_ms > " + NOW + " THEN UPDATE SET until_ms = "
                + until("l.lease_ms") + ")";
        String release = "SELECT CASE WHEN until_ms > " + NOW + " THEN 1 ELSE 0 END FROM FINAL TABLE (UPDATE " + table
                + " l SET owner = NULL WHERE l.name = ? AND l.owner = ? AND " + KNOWN_ROW + ")";
        String adopt = "SELECT token FROM FINAL TABLE (MERGE INTO " + table
                + " l USING (SELECT CAST(? AS VARCHAR(1536)) AS n,"
                + " CAST(? AS VARCHAR(128)) AS held, CAST(? AS BIGINT) AS t, CAST(? AS VARCHAR(128)) AS heir,"
                + " CAST(? AS BIGINT) AS ms) q ON l.name = q.n"
                + " WHEN MATCHED AND " + KNOWN_ROW + " AND ((l.owner = q.held AND l.token = q.t) OR l.owner = q.heir)"
                + " AND l.until_ms > " + NOW + " THEN UPDATE SET"
                + " token = CASE WHEN l.owner = q.heir THEN l.token ELSE GREATEST(l.token + 1, " + MICROS + ") END,"
                + " owner = q.heir, lease_ms = q.ms, until_ms = " + until("q.ms") + ")";
        String clamp = "SELECT 1 FROM FINAL TABLE (UPDATE " + table + " l SET until_ms = " + until("l.lease_ms")
                + " WHERE l.name = ? AND l.owner = ? AND " + KNOWN_ROW + " AND l.until_ms > " + until("l.lease_ms")
                + ")";
        // Some compatibility modes have no LIMIT.
        Pages pages = new Pages(table, "?", "OFFSET " + Pages.ROWS + " ROWS FETCH FIRST ROW ONLY");
        Listing listing = new Listing(pages, NOW, "STRINGTOUTF8", UnaryOperator.identity(), false);
        String unused = Pruning.unused(NOW).replace("?", "?2");
        String prune = "MERGE INTO " + table + " l USING (SELECT name AS n FROM " + table + " WHERE name = ANY(?1) AND "
                + unused + " FOR UPDATE SKIP LOCKED) q ON l.name = q.n WHEN MATCHED AND " + unused + " THEN DELETE";
        texts = new StatementTexts(
                acquire,
                lookUp,
                release,
                adopt,
                clamp,
                new Pruning(pages, NOW, prune, names -> names.toArray(String[]::new)),
                Marks.of(table, "?"),
                listing);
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
    public Query renew(List<Grant> grants) {
        return new Query(renew, LockStatements.renewalArrays(grants));
    }

    /** True, because a locked row fails the whole statement instead of being skipped. */
    @Override
    public boolean omitsEndedClaims() {
        return true;
    }

    @Override
    public int maxBatchSize() {
        return 1024;
    }
}
