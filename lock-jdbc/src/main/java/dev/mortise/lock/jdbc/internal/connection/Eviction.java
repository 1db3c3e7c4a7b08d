package dev.mortise.lock.jdbc.internal.connection;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;

/** Makes the application's pool discard a connection. JDBC's {@code abort} alone leaves it in several pools. */
final class Eviction {
    private static final String TOMCAT = "org.apache.tomcat.jdbc.pool.PooledConnection";
    private static final String AGROAL_WRAPPER = "io.agroal.pool.wrapper.ConnectionWrapper";
    private static final String AGROAL_HANDLER = "io.agroal.pool.ConnectionHandler";

    private Eviction() {}

    /** The caller must still close the connection. {@code pooled} is the same one without the application's proxies. */
    static void evict(Connection connection, Connection pooled) {
        Connection physical = Drivers.physical(connection);
        // By default Agroal treats no error as fatal, and unwrap skips its wrapper.
        Object agroal = Drivers.invoke(pooled, AGROAL_WRAPPER, "getHandler");
        Drivers.invoke(agroal, AGROAL_HANDLER, "setFlushOnly");
        try {
            if (physical != null) {
                physical.abort(Runnable::run);
                // H2 ignores abort.
                physical.close();
            } else if (agroal == null && !connection.isClosed()) {
                // The last resort: an aborted wrapper may ignore close, as Agroal's does, and keep its place in the
                // pool.
                connection.abort(Runnable::run);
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
