package dev.mortise.lock.cli.tck;

import dev.mortise.lock.jdbc.JdbcFence;
import dev.mortise.lock.jdbc.StaleTokenException;
import dev.mortise.lock.tck.ProtectedResource;
import java.io.IOException;
import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.OptionalLong;
import java.util.Properties;
import org.jspecify.annotations.Nullable;

/**
 * The resource that {@code mortise tck --fence} protects: one number per lock, in a table behind {@link JdbcFence}. The
 * class is public only so that the TCK's processes can instantiate it.
 */
public final class Fenced implements ProtectedResource {
    private final JdbcFence fence = new JdbcFence();
    private final FenceSpace space;
    private @Nullable Connection connection;

    /** Reads the settings from the private file that {@link FenceSpace} wrote. */
    public Fenced(String file) throws IOException {
        Properties written = new Properties();
        try (Reader in = Files.newBufferedReader(Path.of(file))) {
            written.load(in);
        }
        space = new FenceSpace(written);
    }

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
                c = space.connect();
                connection = c;
                c.setAutoCommit(false);
            }
            OptionalLong result;
            try {
                fence.check(c, name, token);
                result = OptionalLong.of(work.run(c));
            } catch (StaleTokenException e) {
                c.rollback();
                return OptionalLong.empty();
            }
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
