package dev.mortise.lock.jdbc.internal.sql;

import dev.mortise.lock.jdbc.internal.connection.PreparedConnection;
import dev.mortise.lock.jdbc.internal.connection.Query;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.StoreEvent;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * What {@code AdvisoryBackend} needs of a database beside the statements on a row: locks that a session has until it
 * gives them up or ends, here called keys.
 *
 * <p>An exception of any of these methods leaves it open whether the session has the key; the session is then closed.
 */
public interface AdvisoryDialect extends Dialect {

    /** The key of this name, as {@link StoredLayout} has it: the same in every client of this table, and for ever. */
    Object key(String name);

    /**
     * Makes the server end this session when it hears nothing of it for this long, and sets whatever else must not be as
     * the role or the database has it. Committed before anything is locked, because a setting goes with the statement
     * that fails, and the key stays.
     */
    void configure(PreparedConnection db, long leaseMillis) throws SQLException;

    /**
     * Takes the key if nobody has it, without waiting, and only then tries {@link #acquireWithKey}: judged by what is in
     * the row after the key was had, and committed.
     */
    TakeResult take(PreparedConnection db, Object key, String name, String owner, long leaseMillis) throws SQLException;

    /** Whether the session now has the key, and the token if it has the row as well. */
    record TakeResult(boolean hasKey, @Nullable Long token) {}

    /**
     * {@link StatementTexts#acquire} for a session that has the key. It waits for the row if somebody is about to change it, as who gave
     * the key up a moment before the commit of his release.
     */
    String acquireWithKey(PreparedConnection db);

    /** Takes the key if nobody has it, without waiting. */
    boolean tryLock(PreparedConnection db, Object key) throws SQLException;

    /** Waits in the server's queue. Returns false only if the session certainly does not have the key. */
    boolean await(PreparedConnection db, Object key, long millis) throws SQLException;

    /** The shortest wait that the server can do, and that is worth a request. */
    default Duration shortestWait() {
        return Duration.ofMillis(10);
    }

    /** Gives the key up. False if the session did not have it. */
    boolean unlock(PreparedConnection db, Object key) throws SQLException;

    /** {@link StatementTexts#release}, and then {@link #unlock}. */
    ReleaseResult release(PreparedConnection db, Object key, String name, String owner) throws SQLException;

    /** Whether the claim was live, and whether the session had the key, and has nothing now. */
    record ReleaseResult(boolean live, boolean unlocked) {}

    /**
     * {@link LockStatements#renew} for one grant over the session that took the key, and whether it has it still.
     *
     * @return the lease in milliseconds: empty if nothing is known of the claim, 0 if it has ended
     */
    RenewalResult renew(PreparedConnection db, Object key, Grant grant) throws SQLException;

    /** Renews one row without regard to the key. Returns what {@link Kept#lease} would. */
    default long renewRow(PreparedConnection db, Grant grant) throws SQLException {
        List<Long> leases = statements().renew(db, List.of(grant), row -> Math.max(0, row.getLong(4)));
        if (!leases.isEmpty()) {
            return leases.get(0);
        }
        Query endedQuery = statements().ended(List.of(grant));
        return endedQuery != null && !db.query(endedQuery, row -> true).isEmpty() ? 0 : RenewalResult.UNKNOWN;
    }

    /** A lease in milliseconds, 0 if the claim has ended, or less if nothing is known; and whether the key is there. */
    record RenewalResult(long lease, boolean hasKey) {
        public static final long UNKNOWN = -1;
    }

    /** A key of 64 bits for a name in this table. Its derivation is frozen: others would exclude nobody. */
    static long hash(String schema, String table, String name) {
        try {
            byte[] digest = MessageDigest.getInstance("SHA-256")
                    .digest((schema + "\0" + table + "\0" + name).getBytes(StandardCharsets.UTF_8));
            return ByteBuffer.wrap(digest).getLong();
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e);
        }
    }

    /** What the strategy promises, beside these events that exclusion survives. */
    static Guarantees guarantees(StoreEvent... exclusionSurvives) {
        // The servers count idle milliseconds in 31 bits.
        return RowGuarantees.of(Duration.ofDays(24), exclusionSurvives);
    }
}
