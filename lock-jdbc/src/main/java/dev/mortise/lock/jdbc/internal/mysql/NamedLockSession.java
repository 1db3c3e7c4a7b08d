package dev.mortise.lock.jdbc.internal.mysql;

import dev.mortise.lock.jdbc.internal.connection.Drivers;
import dev.mortise.lock.jdbc.internal.connection.Refusal;
import dev.mortise.lock.jdbc.internal.connection.Session;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;

/**
 * A session of MariaDB or MySQL that may hold a named lock.
 *
 * @param id the connection id that the server must report for every statement
 * @param prepared whether the session has prepared the row statements
 */
record NamedLockSession(Session session, long id, boolean prepared) implements Session {

    /** The session's id. Refuses a proxy, which announces another id at connect than the server uses. */
    static long directId(Connection connection) throws SQLException {
        try (Statement statement = connection.createStatement();
                ResultSet row = statement.executeQuery("SELECT CONNECTION_ID()")) {
            row.next();
            long id = row.getLong(1);
            // The handshake carries only 32 bits of the id.
            Long announced = Drivers.announcedId(connection);
            if (announced != null && announced.intValue() != (int) id) {
                throw proxied();
            }
            return id;
        }
    }

    static Refusal proxied() {
        return new Refusal(
                "proxy detected: advisory locks need a direct connection, because a proxy may share server"
                        + " sessions between clients",
                "connect directly, or use strategy=table",
                null);
    }

    @Override
    public Connection connection() {
        return session.connection();
    }

    @Override
    public void limit(long nanos) throws SQLException {
        session.limit(nanos);
    }

    @Override
    public String limited(String sql) {
        return session.limited(sql);
    }

    @Override
    public <T> T request(Request<T> request) throws SQLException {
        return session.request(request);
    }

    @Override
    public void requireAlive() throws SQLException {
        session.requireAlive();
    }

    @Override
    public void requireSameStore() throws SQLException {
        session.requireSameStore();
    }

    @Override
    public void close() {
        session.close();
    }
}
