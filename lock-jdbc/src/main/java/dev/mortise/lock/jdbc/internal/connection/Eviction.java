package dev.mortise.lock.jdbc.internal.connection;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;

/** Makes the application's pool discard a connection. JDBC's {@code abort} alone leaves it in several pools. */
final class Eviction {
    private static final String TOMCAT = "org.apache.tomcat.jdbc.pool.PooledConnection";

    private Eviction() {}

    /** The caller must still close the connection. */
    static void evict(Connection connection) {
        Connection physical = Drivers.physical(connection);
        try {
            connection.abort(Runnable::run);
            if (physical != null && !physical.isClosed()) {
                // H2 ignores abort.
                physical.close();
            }
        } catch (SQLException | RuntimeException e) {
            System.getLogger(Eviction.class.getName()).log(System.Logger.Level.DEBUG, "abort", e);
        }
        // Most pools discard a connection when a call through their wrapper reports that it is broken.
        try (Statement statement = connection.createStatement()) {
            statement.execute("SELECT 1");
        } catch (SQLException | RuntimeException expected) {
            // Tomcat's pool does not, and by default it validates nothing.
            Drivers.call(connection, TOMCAT, "setDiscarded", true);
        }
    }
}
