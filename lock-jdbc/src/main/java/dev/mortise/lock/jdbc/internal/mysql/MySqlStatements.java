package dev.mortise.lock.jdbc.internal.mysql;

import static dev.mortise.lock.jdbc.internal.mysql.MariaDbStatements.COLUMNS;
import static dev.mortise.lock.jdbc.internal.mysql.MariaDbStatements.MICROS;
import static dev.mortise.lock.jdbc.internal.mysql.MariaDbStatements.NOW;
import static dev.mortise.lock.jdbc.internal.mysql.MariaDbStatements.ascii;
import static dev.mortise.lock.jdbc.internal.mysql.MariaDbStatements.onPrimary;
import static dev.mortise.lock.jdbc.internal.mysql.MariaDbStatements.until;

import dev.mortise.lock.jdbc.internal.connection.PreparedConnection;
import dev.mortise.lock.jdbc.internal.connection.Query;
import dev.mortise.lock.jdbc.internal.sql.LockStatements;
import dev.mortise.lock.jdbc.internal.sql.StatementTexts;
import dev.mortise.lock.jdbc.internal.sql.StoredLayout;
import dev.mortise.lock.spi.Grant;
import java.sql.SQLException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The statements of {@link MySqlDialect} that differ from MariaDB's. MySQL has no RETURNING, so a write reports its token
 * through {@code LAST_INSERT_ID(…)}. An UPDATE by primary key evaluates its condition after it has locked the row, and its
 * assignments from left to right.
 */
final class MySqlStatements implements LockStatements {
    private static final int DUPLICATE_KEY = 1062;

    private static final String CLOCK = onPrimary("SELECT " + NOW + " AS ms");

    private final MariaDbStatements shared;

    /**
     * The statements that every dialect has. Here, the acquire statement only updates an existing row, so {@link #acquire}
     * tries an insert if it has changed none. For the parameters of the acquire and adopt statements, see
     * {@link #acquireParameters} and {@link #adopt}.
     */
    private final StatementTexts texts;

    /** Creates a missing row. Takes name, owner, lease, lease and name. */
    private final String insert;

    /** Renews claims, which it takes as JSON. */
    private final String renew;

    /**
     * Selects the claims whose lease began at or after a time. Takes the claims and the time, and returns the columns
     * of {@link LockStatements#renew(List)}.
     */
    private final String renewed;

    MySqlStatements(MariaDbStatements shared, String strategy) {
        this.shared = shared;
        String table = shared.table;
        String text = ascii("?");
        String next = "GREATEST(l.token + 1, " + MICROS + ")";
        String update = "UPDATE " + table + " l SET ";
        String granted = " l.owner = " + text + ", l.lease_ms = ?, l.until_ms = " + until("l.lease_ms")
                + " WHERE l.name = " + text + " AND " + shared.knownRow;
        String mine = " WHERE l.name = " + text + " AND l.owner = " + text + " AND " + shared.knownRow;
        String acquire = update + "l.token = LAST_INSERT_ID(IF(l.owner = " + text + " AND l.until_ms > " + NOW
                + ", l.token, " + next + ")), l.strategy = '" + strategy + "'," + granted
                + " AND (l.owner IS NULL OR l.until_ms <= " + NOW + " OR l.owner = " + text + ")";
        String adopt = update + "l.token = LAST_INSERT_ID(IF(l.owner = " + text + ", l.token, " + next + "))," + granted
                + " AND ((l.owner = " + text + " AND l.token = ?) OR l.owner = " + text + ") AND l.until_ms > " + NOW;
        String release = update + "l.owner = NULL" + mine;
        String clamp =
                update + "l.until_ms = " + until("l.lease_ms") + mine + " AND l.until_ms > " + until("l.lease_ms");
        texts = new StatementTexts(
                acquire,
                shared.texts().lookUp(),
                release,
                adopt,
                clamp,
                shared.texts().pruning(),
                shared.texts().marks(),
                shared.texts().listing());
        insert = "INSERT INTO " + table + COLUMNS + " SELECT " + text + ", " + StoredLayout.FORMAT + ", '" + strategy
                + "', LAST_INSERT_ID(" + MICROS + "), " + text + ", ?, " + until("?")
                + " FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM " + table + " l WHERE l.name = " + text + ")";
        renew = shared.renewing + " ON DUPLICATE KEY UPDATE until_ms = " + until(table + ".lease_ms");
        renewed = onPrimary("SELECT l.name, l.owner, l.token, l.lease_ms FROM " + shared.ownRows
                + " WHERE l.until_ms - l.lease_ms > ?");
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
        return new Object[] {owner, owner, leaseMillis, name, owner};
    }

    @Override
    public @Nullable Long acquire(PreparedConnection db, String update, String name, String owner, long leaseMillis)
            throws SQLException {
        Long token = db.updateWithId(update, acquireParameters(name, owner, leaseMillis));
        return token != null ? token : insert(db, name, owner, leaseMillis);
    }

    /** Returns null if the row exists. */
    @Nullable
    Long insert(PreparedConnection db, String name, String owner, long leaseMillis) throws SQLException {
        try {
            return db.updateWithId(insert, name, owner, leaseMillis, leaseMillis, name);
        } catch (SQLException e) {
            if (e.getErrorCode() != DUPLICATE_KEY) {
                throw e;
            }
            return null;
        }
    }

    @Override
    public @Nullable Long adopt(PreparedConnection db, String name, Grant held, String heir, long leaseMillis)
            throws SQLException {
        return db.updateWithId(texts.adopt(), heir, heir, leaseMillis, name, held.owner(), held.token(), heir);
    }

    @Override
    public void clamp(PreparedConnection db, String name, String owner) throws SQLException {
        db.update(texts.clamp(), name, owner);
    }

    @Override
    public boolean release(PreparedConnection db, String name, String owner) throws SQLException {
        return db.update(shared.releaseLive, name, owner) == 1 || clearEnded(db, name, owner);
    }

    /** Clears the row of a claim that was not found live. Always returns false. */
    boolean clearEnded(PreparedConnection db, String name, String owner) throws SQLException {
        db.update(texts.release(), name, owner);
        return false;
    }

    @Override
    public Query renew(List<Grant> grants) {
        return new Query(renew, List.of(MariaDbStatements.json(grants)));
    }

    static long clock(PreparedConnection db) throws SQLException {
        return db.query(CLOCK, row -> row.getLong(1)).get(0);
    }

    /** The update cannot return its rows, so this then reads those whose lease began after it was sent. */
    @Override
    public <T> List<T> renew(PreparedConnection db, List<Grant> grants, PreparedConnection.Reader<T> reader)
            throws SQLException {
        long before = clock(db);
        Query write = renew(grants);
        db.update(write.sql(), write.parameters().toArray());
        return db.query(renewed, reader, write.parameters().get(0), before);
    }

    @Override
    public Query ended(List<Grant> grants) {
        return shared.ended(grants);
    }

    @Override
    public boolean omitsEndedClaims() {
        return false;
    }

    @Override
    public int maxBatchSize() {
        return shared.maxBatchSize();
    }
}
