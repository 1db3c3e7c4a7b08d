package dev.mortise.lock.jdbc.internal.connection;

import java.sql.SQLException;
import java.util.concurrent.CompletionException;

/**
 * Keeps virtual threads off a driver's socket, which their interrupt would close. That would cost the connection, leave a
 * write's outcome unknown, and make HikariCP log a stack trace.
 */
public final class PlatformThreads {
    private PlatformThreads() {}

    /** Runs work that limits its own time. A virtual thread waits for another thread to run it, also through interrupts. */
    public static <T> T send(Session.Request<T> work) throws SQLException {
        if (!Thread.currentThread().isVirtual()) {
            return work.send();
        }
        try {
            return OwnThreads.call(() -> {
                try {
                    return work.send();
                } catch (SQLException e) {
                    throw new CompletionException(e);
                }
            });
        } catch (CompletionException e) {
            if (e.getCause() instanceof SQLException cause) {
                throw cause;
            }
            throw e;
        }
    }
}
