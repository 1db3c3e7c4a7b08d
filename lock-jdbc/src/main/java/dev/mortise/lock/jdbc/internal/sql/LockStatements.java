package dev.mortise.lock.jdbc.internal.sql;

import dev.mortise.lock.jdbc.internal.connection.PreparedConnection;
import dev.mortise.lock.jdbc.internal.connection.Query;
import dev.mortise.lock.spi.Grant;
import java.sql.SQLException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Runs the statements that read and change the row of a lock in one database.
 *
 * <p>Every statement is complete in itself and runs in auto-commit. It judges and counts by the database's clock, read
 * by itself after it has got its locks; its parameters come in the order given here, and its answers are columns in the
 * order given here. A claim's end is rounded up, so that it never comes before {@code since + lease}.
 */
public interface LockStatements {
    StatementTexts texts();

    /**
     * Whether acquire, release, adopt and clamp take one parameter more, as the last:
     * how long they may wait for somebody else's lock, in milliseconds as text.
     */
    boolean limitsWaits();

    /** The parameters of {@link StatementTexts#acquire}, in its order: of name, owner and lease. */
    default Object[] acquireParameters(String name, String owner, long lease) {
        return new Object[] {name, owner, lease};
    }

    /** {@link StatementTexts#acquire} for a name that is probably free: it need not mind waiting for somebody who has it. */
    default String acquireAtOnce() {
        return texts().acquire();
    }

    /** Runs a variant of {@link StatementTexts#acquire}, and returns the token if the owner has the row. */
    default @Nullable Long acquire(PreparedConnection db, String sql, String name, String owner, long lease)
            throws SQLException {
        // Tokens are positive: 0 stands for NULL.
        List<Long> tokens = db.change(sql, r -> r.getLong(1), acquireParameters(name, owner, lease));
        return tokens.isEmpty() || tokens.get(0) == 0 ? null : tokens.get(0);
    }

    /** {@link StatementTexts#adopt}; the token if the heir has the row. */
    default @Nullable Long adopt(PreparedConnection db, String name, Grant held, String heir, long lease)
            throws SQLException {
        List<Long> tokens =
                db.change(texts().adopt(), r -> r.getLong(1), name, held.owner(), held.token(), heir, lease);
        return tokens.isEmpty() ? null : tokens.get(0);
    }

    /** {@link StatementTexts#clamp}. */
    default void clamp(PreparedConnection db, String name, String owner) throws SQLException {
        db.change(texts().clamp(), r -> true, name, owner);
    }

    /** Runs {@link #renew(List)}. */
    default <T> List<T> renew(PreparedConnection db, List<Grant> grants, PreparedConnection.Reader<T> reader)
            throws SQLException {
        return db.query(renew(grants), reader);
    }

    /** {@link StatementTexts#release}; true if the claim was live. */
    default boolean release(PreparedConnection db, String name, String owner) throws SQLException {
        return db.change(texts().release(), r -> r.getInt(1) == 1, name, owner).contains(true);
    }

    /**
     * Starts the leases of live claims anew, each for its own length. Out: name, owner, token, and the lease, or NULL if
     * the claim has ended.
     */
    Query renew(List<Grant> grants);

    /**
     * Whether a claim that {@link #renew} says nothing of has ended. If not, somebody else has its row locked, and nothing
     * is known of it.
     */
    boolean omitsEndedClaims();

    /**
     * Which of the claims that {@link #renew} says nothing of have ended, where only another statement can tell. Out: as
     * that.
     */
    default @Nullable Query ended(List<Grant> grants) {
        return null;
    }

    /** How many claims one statement may renew: a power of two. */
    int maxBatchSize();

    /** The names, owners and tokens of the grants as three arrays, for a renewal that unnests them. */
    static List<?> renewalArrays(List<Grant> grants) {
        String[] names = new String[grants.size()];
        String[] owners = new String[grants.size()];
        Long[] tokens = new Long[grants.size()];
        for (int i = 0; i < names.length; i++) {
            Grant grant = grants.get(i);
            names[i] = StoredLayout.encode(grant.name());
            owners[i] = grant.owner();
            tokens[i] = grant.token();
        }
        return List.of(names, owners, tokens);
    }
}
