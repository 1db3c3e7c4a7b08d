package dev.mortise.examples;

import dev.mortise.lock.Leases;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.jdbc.JdbcFence;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.TimeoutException;
import javax.sql.DataSource;

/**
 * Reservations as rows of the application's database, with locks in any store.
 * A call throws {@link TimeoutException} if other calls keep its names locked for 2 s.
 *
 * @param clock a query for the database's time in milliseconds
 */
record ReservationRows(LockClient locks, DataSource dataSource, String clock) {
    static final String TABLE =
            "reservations (name TEXT PRIMARY KEY, id TEXT NOT NULL, state TEXT NOT NULL, deadline BIGINT NOT NULL)";
    static final String SQLITE_CLOCK = "SELECT CAST(unixepoch('subsec') * 1000 AS INTEGER)";
    static final String POSTGRESQL_CLOCK = "SELECT CAST(extract(epoch FROM clock_timestamp()) * 1000 AS BIGINT)";

    private static final Duration PATIENCE = Duration.ofSeconds(2);

    /** The deadline of a completed row, so that a clean-up by deadline keeps it. */
    private static final long NEVER = Long.MAX_VALUE;

    private static final String TAKEN =
            "SELECT name FROM reservations WHERE name = ? AND (state = 'completed' OR deadline > ?)";
    private static final String OPEN = "SELECT name FROM reservations WHERE id = ? AND state = 'open' AND deadline > ?";
    private static final String COMPLETED = "SELECT name FROM reservations WHERE id = ? AND state = 'completed'";

    /** Writes that commit together with the rows, or not at all. */
    interface Work {
        void run(Connection transaction) throws Exception;
    }

    /** Reserves all names for this id, or none. Returns false if one is reserved or completed. */
    boolean reserve(String id, Set<String> names, Duration time) throws Exception {
        return change(names, (db, now) -> isOpen(db, id, names, now) || take(db, id, names, now, time));
    }

    /** Runs the work, and keeps the names for good. Returns false if the reservation has expired or was cancelled. */
    boolean complete(String id, Set<String> names, Work work) throws Exception {
        return change(names, (db, now) -> {
            if (isOpen(db, id, names, now)) {
                work.run(db);
                for (String name : names) {
                    sql(db, "UPDATE reservations SET state = 'completed', deadline = ? WHERE name = ?", NEVER, name);
                }
            }
            return sql(db, COMPLETED, id).containsAll(names);
        });
    }

    /** Frees the names, if this id still has them. Returns false if it was completed. */
    boolean cancel(String id, Set<String> names) throws Exception {
        return change(names, (db, now) -> {
            if (isOpen(db, id, names, now)) {
                for (String name : names) {
                    sql(db, "DELETE FROM reservations WHERE name = ?", name);
                }
            }
            return sql(db, COMPLETED, id).isEmpty();
        });
    }

    /** Runs the work, unless it has succeeded for this event less than this long ago. Returns whether it ran. */
    boolean once(String event, Duration memory, Work work) throws Exception {
        return change(Set.of(event), (db, now) -> {
            boolean isNew = take(db, event, Set.of(event), now, memory);
            if (isNew) {
                work.run(db);
            }
            return isNew;
        });
    }

    private interface Change {
        boolean apply(Connection db, long now) throws Exception;
    }

    /** Takes the locks, passes the fence, and only then reads the clock. */
    private boolean change(Set<String> names, Change change) throws Exception {
        try (Leases leases = locks.all(names).tryAcquire(PATIENCE).orElseThrow(TimeoutException::new)) {
            return new JdbcFence().transaction(dataSource, leases, db -> {
                long now = Long.parseLong(sql(db, clock).iterator().next());
                return change.apply(db, now);
            });
        }
    }

    private static boolean isOpen(Connection db, String id, Set<String> names, long now) throws SQLException {
        Set<String> reserved = sql(db, OPEN, id, now);
        if (!reserved.isEmpty() && !reserved.equals(names)) {
            throw new IllegalArgumentException("the reservation " + id + " has other names; pass " + reserved);
        }
        return !reserved.isEmpty();
    }

    private static boolean take(Connection db, String id, Set<String> names, long now, Duration time)
            throws SQLException {
        for (String name : names) {
            if (!sql(db, TAKEN, name, now).isEmpty()) {
                return false;
            }
        }
        for (String name : names) {
            // On MySQL and MariaDB, deleting a missing row locks a gap, and calls for different names deadlock.
            if (!sql(db, "SELECT name FROM reservations WHERE name = ?", name).isEmpty()) {
                sql(db, "DELETE FROM reservations WHERE name = ?", name);
            }
            sql(db, "INSERT INTO reservations VALUES (?, ?, 'open', ?)", name, id, now + time.toMillis());
        }
        return true;
    }

    /** Runs a statement, and returns the values in the first column of its result. */
    static Set<String> sql(Connection db, String sql, Object... parameters) throws SQLException {
        try (PreparedStatement statement = db.prepareStatement(sql)) {
            for (int i = 0; i < parameters.length; i++) {
                statement.setObject(i + 1, parameters[i]);
            }
            Set<String> values = new HashSet<>();
            if (statement.execute()) {
                try (ResultSet rows = statement.getResultSet()) {
                    while (rows.next()) {
                        values.add(rows.getString(1));
                    }
                }
            }
            return values;
        }
    }
}
