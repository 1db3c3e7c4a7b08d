package dev.mortise.lock.jdbc;

import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * What differs from database to database: how to connect, what its errors mean, and the statements.
 *
 * <p>Every statement is complete in itself and runs in auto-commit. It judges and counts by the database's clock, read
 * by itself after it has got its locks; its parameters come in the order given here, and its answers are columns in the
 * order given here. A claim's end is rounded up, so that it never comes before {@code since + lease}.
 */
interface Dialect {

    /** What the column {@code strategy} says in rows of these statements. */
    String strategy();

    /** The store as people know it, without secrets. */
    String store();

    /** Constant from the first {@link #open} on. */
    Guarantees guarantees();

    SqlErrors errors();

    /** How many sessions may be open at once. */
    int sessions();

    /** Where strategy {@code table} gets its sessions. */
    SessionSource sessionSource(Duration callTimeout);

    /** How long the driver may need to find a server, if that is more than a call timeout. */
    default Duration connectTime() {
        return Duration.ZERO;
    }

    /**
     * Connects, checks that the database is set up as the guarantees need it, and makes the table if it is not there.
     *
     * @param again true if this store was open before: what has gone since is then not made anew
     * @param nanos how long it may take, where that can be limited
     */
    Session open(boolean again, long nanos) throws SQLException;

    /**
     * Whether acquire, release, adopt and clamp take one parameter more, as the last:
     * how long they may wait for somebody else's lock, in milliseconds as text.
     */
    boolean limitsWaits();

    /** Their texts, each complete in itself. Constant from the first {@link #open} on. */
    Statements statements();

    /**
     * The statements for one name.
     *
     * @param acquire takes a name that has no row, is free or has ended, for a new token; or starts the lease anew for the
     *     owner it has, under the same token. Else it does nothing, and answers nothing. Rows of an unknown format or strategy
     *     are neither. In: {@link #acquireParameters}. Out: token, or NULL if it did nothing
     * @param look in: name. Out: format, strategy, owner or NULL, token, lease, what is left of it. Writes nothing
     * @param release frees the name if it is this owner's. In: name, owner. Out: 1 if the claim was live, 0 if it had ended
     * @param adopt puts the heir into the place of the held claim if that is live, for a new token; or, if the heir is there
     *     already and live, starts its lease anew under the same token. In: name, held owner, held token, heir, lease. Out:
     *     token
     * @param clamp brings the end of this owner's claim back to one lease from now, if it lies further ahead. In: name,
     *     owner. Out: one row if it did
     */
    record Statements(
            String acquire,
            String look,
            String release,
            String adopt,
            String clamp,
            Pruning pruning,
            Marks marks,
            Listing listing) {}

    /** The parameters of {@link Statements#acquire}, in its order: of name, owner and lease. */
    default Object[] acquireParameters(String name, String owner, long lease) {
        return new Object[] {name, owner, lease};
    }

    /** {@link Statements#acquire} for a name that is probably free: it need not mind waiting for somebody who has it. */
    default String acquireAtOnce() {
        return statements().acquire();
    }

    /** Runs a variant of {@link Statements#acquire}, and returns the token if the owner has the row. */
    default @Nullable Long acquire(Connected db, String sql, String name, String owner, long lease)
            throws SQLException {
        // Tokens are positive: 0 stands for NULL.
        List<Long> tokens = db.change(sql, r -> r.getLong(1), acquireParameters(name, owner, lease));
        return tokens.isEmpty() || tokens.get(0) == 0 ? null : tokens.get(0);
    }

    /** {@link Statements#adopt}; the token if the heir has the row. */
    default @Nullable Long adopt(Connected db, String name, Grant held, String heir, long lease) throws SQLException {
        List<Long> tokens =
                db.change(statements().adopt(), r -> r.getLong(1), name, held.owner(), held.token(), heir, lease);
        return tokens.isEmpty() ? null : tokens.get(0);
    }

    /** {@link Statements#clamp}. */
    default void clamp(Connected db, String name, String owner) throws SQLException {
        db.change(statements().clamp(), r -> true, name, owner);
    }

    /** Runs {@link #renew(List)}. */
    default <T> List<T> renew(Connected db, List<Grant> grants, Connected.Reader<T> reader) throws SQLException {
        return db.query(renew(grants), reader);
    }

    /** {@link Statements#release}; true if the claim was live. */
    default boolean release(Connected db, String name, String owner) throws SQLException {
        return db.change(statements().release(), r -> r.getInt(1) == 1, name, owner)
                .contains(true);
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
    boolean silenceMeansEnded();

    /**
     * Which of the claims that {@link #renew} says nothing of have ended, where only another statement can tell. Out: as
     * that.
     */
    default @Nullable Query ended(List<Grant> grants) {
        return null;
    }

    /** How many claims one statement may renew: a power of two. */
    int largestBatch();
}
