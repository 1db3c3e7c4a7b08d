package dev.mortise.lock.jdbc.internal.connection;

import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;

/** Where connections come from, and what is done to them so that our statements run as they must. */
public interface ConnectionSource {
    /** The store as people know it, without secrets. */
    String store();

    /** Whether connections are ours, with settings of our own. */
    boolean ownsConnections();

    Connection connect(long nanos) throws SQLException;

    /** See {@link SessionFactory#connectTime}. */
    default Duration connectTime() {
        return Duration.ZERO;
    }

    /** Whether this connection is lent to nobody else, so that a transaction in it is the pool's. */
    default boolean isExclusive(Connection connection) {
        return false;
    }
}
