package dev.mortise.lock.jdbc.internal.sql;

import dev.mortise.lock.jdbc.internal.connection.Refusal;
import dev.mortise.lock.jdbc.internal.connection.Session;
import java.sql.SQLException;

/**
 * Guards a server against the commits that this client has abandoned. A commit that waits for a disk or a replica outlives
 * its socket, so replacing such sessions would use up the server's connections. A check sends no request unless a session
 * was abandoned and may still be active. Thread-safe.
 */
public interface StalledCommits {
    /** For the databases without such a guard. */
    StalledCommits NONE = new StalledCommits() {};

    /** The guard's refusal. It leaves the session usable. */
    final class Stalled extends Refusal {
        private static final long serialVersionUID = 1;

        public Stalled(String advice) {
            super("an earlier commit of this client has not finished", advice, null, /* temporary= */ true);
        }
    }

    default void beforeLogin() throws Stalled {}

    /** Checks a session that was just opened or borrowed. */
    default void afterLogin(Session session) throws SQLException {}

    default void beforeAcquire(Session session) throws SQLException {}

    /** Runs a release, which returns whether the claim was live. */
    default boolean release(Session session, Session.Request<Boolean> release) throws SQLException {
        return release.send();
    }
}
