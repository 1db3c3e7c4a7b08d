package dev.mortise.lock.jdbc.internal.sql;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.jdbc.internal.connection.PreparedConnection;
import dev.mortise.lock.jdbc.internal.sql.TableConnections.Call;
import dev.mortise.lock.jdbc.internal.sql.TableConnections.SqlEffect;
import dev.mortise.lock.spi.Claim;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.List;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;

/**
 * The statements on marks, which are the same on every database. A mark is a row of the lock table with the value in
 * {@code token}. It has an owner and never expires, so no cleanup mistakes it for an unused lock.
 *
 * @param raise takes the new value, owner, name, owner, and the largest value to replace
 * @param read takes the name, and returns format, strategy, owner and value
 * @param insert takes name, value and owner
 * @param confirm rewrites this owner's mark unchanged. Takes name and owner
 */
public record Marks(String raise, String read, String insert, String confirm) {
    private static final String STRATEGY = "mark";
    private static final int SQLITE_CONSTRAINT = 19;

    private static final String RAISE = """
            UPDATE {table} SET lease_ms = {guarded}, token = ?, owner = {text}
            WHERE name = {text} AND format = {format} AND strategy = 'mark' AND owner <> {text} AND token <= ?""";

    /** The expiry is 2^62. */
    private static final String INSERT = """
            INSERT INTO {table} (name, format, strategy, token, owner, lease_ms, until_ms)
            VALUES ({text}, {format}, 'mark', ?, {text}, {guarded}, 4611686018427387904)""";

    private static final String CONFIRM = """
            UPDATE {table} SET lease_ms = {guarded}
            WHERE name = {text} AND format = {format} AND strategy = 'mark' AND owner = {text}""";

    public static Marks of(String table, String text) {
        return of(table, text, "1 = 1");
    }

    /**
     * Builds the statements for a table.
     *
     * @param text a parameter that compares as the text columns do
     * @param guard a condition that every write evaluates for its effect; it is true, or fails the statement
     */
    public static Marks of(String table, String text, String guard) {
        Sql sql = Sql.on(table).with("text", text).with("guarded", "CASE WHEN " + guard + " THEN 0 END");
        String read = sql.fill("SELECT format, strategy, owner, token FROM {table} WHERE name = {text}");
        return new Marks(sql.fill(RAISE), read, sql.fill(INSERT), sql.fill(CONFIRM));
    }

    /** See {@link dev.mortise.lock.spi.LockBackend#advance}. A write is repeated only if it certainly had no effect. */
    public OptionalLong advance(String store, TableConnections connections, Claim by, long from, long to) {
        String name = StoredLayout.mark(by.name());
        String owner = by.owner();
        String operation = (from < 0 ? "read" : "set") + " the mark of " + name.strip();
        return connections.uninterrupted(call -> {
            for (boolean collided = false; ; ) {
                if (from >= 0
                        && connections.send(
                                operation,
                                SqlEffect.WRITE,
                                call,
                                (db, since) -> db.update(raise, to, owner, name, owner, from) == 1)) {
                    return OptionalLong.empty();
                }
                Mark mark = read(store, connections, operation, name, call);
                if (mark != null && mark.owner().equals(owner)) {
                    // The earlier write is visible, but may not be on the standby. A new commit waits for both.
                    connections.send(operation, SqlEffect.WRITE, call, (db, since) -> db.update(confirm, name, owner));
                    return OptionalLong.empty();
                }
                long value = mark == null ? 0 : mark.value();
                if (value > from) {
                    return OptionalLong.of(value);
                }
                if (mark == null) {
                    boolean mayCollide = !collided;
                    if (connections.send(
                            operation, SqlEffect.WRITE, call, (db, since) -> insert(db, mayCollide, name, to, owner))) {
                        return OptionalLong.empty();
                    }
                    collided = true;
                }
                if (call.deadline().isOver()) {
                    throw Failures.timeout(store, operation, "other clients kept changing it", "retry", false);
                }
            }
        });
    }

    private @Nullable Mark read(String store, TableConnections connections, String operation, String name, Call call)
            throws InterruptedException {
        List<Mark> rows =
                connections.send(operation, SqlEffect.NONE, call, (db, since) -> db.query(read, Mark::of, name));
        if (rows.isEmpty()) {
            return null;
        }
        if (!rows.get(0).known()) {
            throw new LockStoreException(
                    store,
                    operation + ": its row is not a mark of format " + StoredLayout.FORMAT,
                    "use the same version of Mortise in all clients of this store, or delete that row",
                    /* mayHaveTakenEffect= */ false,
                    null);
        }
        return rows.get(0);
    }

    /** Returns false if another client has created the row. */
    private boolean insert(PreparedConnection db, boolean mayCollide, String name, long value, String owner)
            throws SQLException {
        try {
            return db.update(insert, name, value, owner) == 1;
        } catch (SQLException e) {
            // SQLite reports no SQLSTATE.
            String state = e.getSQLState();
            if (mayCollide && (state == null ? e.getErrorCode() == SQLITE_CONSTRAINT : state.startsWith("23"))) {
                return false;
            }
            throw e;
        }
    }

    private record Mark(boolean known, String owner, long value) {
        static Mark of(ResultSet row) throws SQLException {
            String owner = row.getString(3);
            return new Mark(
                    row.getInt(1) == StoredLayout.FORMAT && STRATEGY.equals(row.getString(2)) && owner != null,
                    String.valueOf(owner),
                    row.getLong(4));
        }
    }
}
