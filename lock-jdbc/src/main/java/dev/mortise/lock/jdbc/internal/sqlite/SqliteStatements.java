package dev.mortise.lock.jdbc.internal.sqlite;

import static dev.mortise.lock.jdbc.internal.sql.StoredLayout.FORMAT;
import static dev.mortise.lock.jdbc.internal.sql.StoredLayout.TABLE;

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
import java.util.List;
import java.util.StringJoiner;

/** SQLite's statements for one lock table. */
public final class SqliteStatements implements LockStatements {
    /**
     * The wall clock in milliseconds. SQLite reads it once per statement, at its first use, which is after the
     * statement has its locks.
     */
    private static final String NOW = "CAST(round(unixepoch('subsec') * 1000) AS INTEGER)";

    private static final String KNOWN_ROW = StoredLayout.isLockRow("");

    /** Returns the expiry of a lease, plus one millisecond because NOW may be rounded down. */
    private static String until(String lease) {
        return NOW + " + " + lease + " + 1";
    }

    private static String nextToken(String floor) {
        return "max(token + 1, " + floor + ")";
    }

    private static final String ACQUIRE = "INSERT INTO mortise_lock"
            + " (name, format, strategy, token, owner, lease_ms, until_ms)"
            + " VALUES (?1, " + FORMAT + ", '" + TABLE + "', " + NOW + " * 1000, ?2, ?3, " + until("?3") + ")"
            + " ON CONFLICT (name) DO UPDATE SET"
            + " token = CASE WHEN owner = excluded.owner AND until_ms > " + NOW + " THEN token"
            + " ELSE " + nextToken("excluded.token") + " END,"
            + " strategy = excluded.strategy, owner = excluded.owner, lease_ms = excluded.lease_ms, until_ms = excluded.until_ms"
            + " WHERE " + KNOWN_ROW
            + " AND (owner IS NULL OR until_ms <= " + NOW + " OR owner = excluded.owner)"
            + " RETURNING token";

    private static final String LOOK =
            "SELECT format, strategy, owner, token, lease_ms, until_ms - " + NOW + " FROM mortise_lock WHERE name = ?1";

    // The expiry is left unchanged: it shows whether the claim was live, and a row without an owner is free anyway.
    private static final String RELEASE = "UPDATE mortise_lock SET owner = NULL"
            + " WHERE name = ?1 AND owner = ?2 AND " + KNOWN_ROW
            + " RETURNING until_ms > " + NOW;

    private static final String ADOPT = "UPDATE mortise_lock SET"
            + " token = CASE WHEN owner = ?4 THEN token ELSE " + nextToken(NOW + " * 1000") + " END,"
            + " owner = ?4, lease_ms = ?5, until_ms = " + until("?5")
            + " WHERE name = ?1 AND " + KNOWN_ROW + " AND until_ms > " + NOW
            + " AND ((owner = ?2 AND token = ?3) OR owner = ?4)"
            + " RETURNING token";

    private static final String CLAMP = "UPDATE mortise_lock SET until_ms = " + until("lease_ms")
            + " WHERE name = ?1 AND owner = ?2 AND " + KNOWN_ROW
            + " AND until_ms > " + until("lease_ms")
            + " RETURNING 1";

    private final String table;
    private final StatementTexts texts;

    SqliteStatements(String table) {
        this.table = table;
        Pages pages = new Pages(table, "?");
        String prune =
                "DELETE FROM " + table + " WHERE name IN (SELECT value FROM json_each(?)) AND " + Pruning.unused(NOW);
        texts = new StatementTexts(
                withTable(ACQUIRE),
                withTable(LOOK),
                withTable(RELEASE),
                withTable(ADOPT),
                withTable(CLAMP),
                new Pruning(pages, NOW, prune, Json::array),
                Marks.of(table, "?"),
                new Listing(pages, NOW, false));
    }

    private String withTable(String sql) {
        return sql.replace(LockTable.DEFAULT_NAME, table);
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
        // Pad the batch to a power of two by repeating the last grant, so that few distinct statements are prepared.
        int size = Integer.highestOneBit(2 * grants.size() - 1);
        Object[] parameters = new Object[3 * size];
        for (int i = 0; i < size; i++) {
            Grant grant = grants.get(Math.min(i, grants.size() - 1));
            parameters[3 * i] = StoredLayout.encode(grant.name());
            parameters[3 * i + 1] = grant.owner();
            parameters[3 * i + 2] = grant.token();
        }
        return new Query(withTable(renew(size)), List.of(parameters));
    }

    public static String renew(int size) {
        // The separate list of names makes SQLite use the primary key, whatever its statistics. With only the triples,
        // or with a join, it may scan the table.
        StringJoiner names = new StringJoiner(", ", "(", ")");
        StringJoiner claims = new StringJoiner(", ", "(VALUES ", ")");
        for (int i = 1; i <= 3 * size; i += 3) {
            names.add("?" + i);
            claims.add("(?" + i + ", ?" + (i + 1) + ", ?" + (i + 2) + ")");
        }
        return "UPDATE mortise_lock SET until_ms = " + until("lease_ms")
                + " WHERE name IN " + names + " AND (name, owner, token) IN " + claims
                + " AND " + KNOWN_ROW + " AND until_ms > " + NOW
                + " RETURNING name, owner, token, lease_ms";
    }

    @Override
    public boolean omitsEndedClaims() {
        return true;
    }

    @Override
    public int maxBatchSize() {
        // Each claim needs three variables, and SQLite allows 32,766.
        return 1024;
    }
}
