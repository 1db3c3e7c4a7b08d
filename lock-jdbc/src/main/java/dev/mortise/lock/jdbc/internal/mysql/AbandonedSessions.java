package dev.mortise.lock.jdbc.internal.mysql;

import dev.mortise.lock.jdbc.internal.connection.Refusal;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The MariaDB or MySQL sessions whose connection broke during a request. A commit that waits for a semi-synchronous
 * replica outlives its socket, so replacing such sessions would use up the server's connections. Thread-safe.
 */
final class AbandonedSessions {
    private final Set<Long> ids = ConcurrentHashMap.newKeySet();

    void add(long id) {
        ids.add(id);
    }

    /** Sends no request unless a session was abandoned and may still be active. */
    void requireNoneCommitting(Connection connection) throws SQLException {
        if (ids.isEmpty()) {
            return;
        }
        Set<Long> ended = new HashSet<>(ids);
        try (Statement statement = connection.createStatement();
                ResultSet session = statement.executeQuery("SHOW PROCESSLIST")) {
            while (session.next()) {
                if (!"Sleep".equals(session.getString("Command"))
                        && ended.remove(session.getLong("Id"))
                        && String.valueOf(session.getString("State")).matches("(?i).*(commit|semi-sync).*")) {
                    throw Refusal.temporary(
                            "an earlier commit of this client has not finished",
                            "check the server's disk and its semi-synchronous replicas",
                            null);
                }
            }
        }
        ids.removeAll(ended);
    }
}
