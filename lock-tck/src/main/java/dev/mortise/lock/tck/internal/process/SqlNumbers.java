package dev.mortise.lock.tck.internal.process;

import dev.mortise.lock.tck.ProtectedResource;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;

/** One number per lock in the table {@code tck_number}. A subclass supplies the fence, which is in another module. */
public abstract class SqlNumbers implements ProtectedResource {
    private final Class<? extends RuntimeException> stale;
    private @Nullable Connection connection;

    /** {@code stale} is what {@link #checkToken} throws for a stale token. */
    protected SqlNumbers(Class<? extends RuntimeException> stale) {
        this.stale = stale;
    }

    protected abstract Connection connect() throws SQLException;

    protected abstract void checkToken(Connection transaction, String name, long token) throws SQLException;

    @Override
    public OptionalLong read(String name, long token) throws SQLException {
        return inTransaction(name, token, c -> {
            try (PreparedStatement select = c.prepareStatement("SELECT held FROM tck_number WHERE lock_name = ?")) {
                select.setString(1, name);
                try (ResultSet rows = select.executeQuery()) {
                    return rows.next() ? rows.getLong(1) : 0;
                }
            }
        });
    }

    @Override
    public boolean write(String name, long token, long value) throws SQLException {
        return inTransaction(name, token, c -> {
                    if (update(c, "UPDATE tck_number SET held = ? WHERE lock_name = ?", value, name) == 0) {
                        update(c, "INSERT INTO tck_number (held, lock_name) VALUES (?, ?)", value, name);
                    }
                    return value;
                })
                .isPresent();
    }

    private static int update(Connection c, String sql, long value, String name) throws SQLException {
        try (PreparedStatement update = c.prepareStatement(sql)) {
            update.setLong(1, value);
            update.setString(2, name);
            return update.executeUpdate();
        }
    }

    private interface Work {
        long run(Connection connection) throws SQLException;
    }

    /** Runs the fence check and the work in one transaction. Returns empty if the token is stale. */
    private synchronized OptionalLong inTransaction(String name, long token, Work work) throws SQLException {
        Connection c = connection;
        try {
            if (c == null) {
                c = connect();
                connection = c;
                c.setAutoCommit(false);
            }
            try {
                checkToken(c, name, token);
            } catch (RuntimeException e) {
                if (!stale.isInstance(e)) {
                    throw e;
                }
                c.rollback();
                return OptionalLong.empty();
            }
            OptionalLong result = OptionalLong.of(work.run(c));
            c.commit();
            return result;
        } catch (SQLException e) {
            // The connection's state is unknown, so the next call opens a new one.
            connection = null;
            if (c != null) {
                try {
                    c.close();
                } catch (SQLException again) {
                    e.addSuppressed(again);
                }
            }
            throw e;
        }
    }

    @Override
    public synchronized void close() throws SQLException {
        Connection c = connection;
        if (c != null) {
            c.close();
        }
    }
}
