package dev.mortise.lock.jdbc.internal.connection;

import java.sql.SQLException;
import java.time.Duration;

/** Opens and checks the sessions of one database. */
public interface SessionFactory {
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
     * @param reopening true if this store was open before: what has gone since is then not made anew
     * @param nanos how long it may take, where that can be limited
     */
    Session open(boolean reopening, long nanos) throws SQLException;
}
