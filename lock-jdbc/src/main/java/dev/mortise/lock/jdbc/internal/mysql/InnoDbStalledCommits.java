package dev.mortise.lock.jdbc.internal.mysql;

import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.jdbc.internal.connection.Session;
import dev.mortise.lock.jdbc.internal.sql.StalledCommits;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** The guard of MariaDB and MySQL, which refuses new sessions. */
final class InnoDbStalledCommits implements StalledCommits {
    private static final String ADVICE = "check the server's disk and its semi-synchronous replicas";

    /** How long a refusal stands, because each check costs a login. */
    private static final Duration RECHECK = Duration.ofMillis(500);

    /** Longer than any of our waits for a lock. */
    private static final int STUCK_SECONDS = 2;

    /** After a restart, an id may belong to one of the server's own threads, which have other commands. */
    private static final Set<String> STATEMENT_COMMANDS = Set.of("Query", "Prepare", "Execute", "Killed");

    /** These states can outlast their limit if the server's clock steps. */
    private static final Set<String> TIMED_WAITS = Set.of("User sleep", "User lock");

    private final Set<Long> abandoned = ConcurrentHashMap.newKeySet();
    private final boolean ownsConnections;
    private volatile Deadline nextCheck = Deadline.after(0);

    InnoDbStalledCommits(boolean ownsConnections) {
        this.ownsConnections = ownsConnections;
    }

    void abandoned(long id) {
        abandoned.add(id);
    }

    @Override
    public void beforeLogin() throws Stalled {
        if (ownsConnections && !nextCheck.isOver()) {
            throw new Stalled(ADVICE);
        }
    }

    @Override
    public void afterLogin(Session session) throws SQLException {
        if (!abandoned.isEmpty() && isStalled(session)) {
            nextCheck = Deadline.after(RECHECK);
            throw new Stalled(ADVICE);
        }
    }

    private boolean isStalled(Session session) throws SQLException {
        Set<Long> ended = new HashSet<>(abandoned);
        int stuck = 0;
        try (Statement statement = session.connection().createStatement();
                ResultSet row = statement.executeQuery("SHOW PROCESSLIST")) {
            while (row.next()) {
                String command = String.valueOf(row.getString("Command"));
                if (command.equals("Sleep") || !ended.remove(row.getLong("Id"))) {
                    continue;
                }
                String state = String.valueOf(row.getString("State"));
                if (state.matches("(?i).*(commit|semi-sync).*")) {
                    return true;
                }
                boolean mayNeedDisk = STATEMENT_COMMANDS.contains(command) && !TIMED_WAITS.contains(state);
                if (mayNeedDisk && row.getLong("Time") >= STUCK_SECONDS) {
                    stuck++;
                }
            }
        }
        abandoned.removeAll(ended);
        // A stalled disk stops sessions in many states. One alone may be a slow listing.
        return stuck > 1;
    }
}
