package dev.mortise.lock.jdbc.internal.connection;

import java.sql.SQLException;
import java.util.Objects;

/** Classifies and explains the errors of one database, and says when a retry is possible. */
public interface SqlErrors {
    /** Whether the database was busy with somebody else: nothing was done, and the same may succeed a little later. */
    boolean isBusy(SQLException e);

    /** Whether the session that failed so is of no use any more, and others of the same age perhaps neither. */
    boolean isBroken(SQLException e);

    /** Whether the server has become read-only, as a former primary does, or cannot reach its standby. */
    default boolean isInFailover(SQLException e) {
        return false;
    }

    /**
     * How much time must be left for another try. With less, a statement that waits for somebody else's lock could be given
     * up here before the database gives it up, and then nobody knows what came of it.
     */
    long minRetryNanos();

    /** Whether a write that failed so may have been done all the same. */
    boolean mayHaveTakenEffect(SQLException e);

    /** What came of it, in words for people. */
    String describe(SQLException e);

    /** What to do about it. */
    String advice(SQLException e);

    /** The SQLSTATE, never null. */
    static String state(SQLException e) {
        return Objects.requireNonNullElse(e.getSQLState(), "");
    }
}
