package dev.mortise.lock.jdbc.internal.connection;

import java.sql.SQLException;
import java.time.Duration;

/** Opens and checks the sessions of one database. */
public interface SessionFactory {
    /** How many sessions may be open at once by default. */
    int sessions();

    /** Returns the source of sessions for strategy {@code table}. */
    SessionSource sessionSource(Duration callTimeout, int sessions);

    /** How long the driver may need to find a server, if that is more than a call timeout. */
    default Duration connectTime() {
        return Duration.ZERO;
    }

    /**
     * Connects, checks that the database's settings support the guarantees, and creates the table if it is missing.
     *
     * @param reopening true if this client has connected before; a missing table or file is then an error
     * @param nanos the timeout, if the database supports one
     */
    Session open(boolean reopening, long nanos) throws SQLException;
}
