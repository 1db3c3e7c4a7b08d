package dev.mortise.lock.cli.tck;

import dev.mortise.lock.jdbc.JdbcFence;
import dev.mortise.lock.jdbc.StaleTokenException;
import dev.mortise.lock.tck.internal.process.SqlNumbers;
import java.io.IOException;
import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Properties;

/**
 * The resource that {@code mortise tck --fence} protects: one number per lock, in a table behind {@link JdbcFence}. The
 * class is public only so that the TCK's processes can instantiate it.
 */
public final class Fenced extends SqlNumbers {
    private final JdbcFence fence = new JdbcFence();
    private final FenceSpace space;

    /** Reads the settings from the private file that {@link FenceSpace} wrote. */
    public Fenced(String file) throws IOException {
        super(StaleTokenException.class);
        Properties written = new Properties();
        try (Reader in = Files.newBufferedReader(Path.of(file))) {
            written.load(in);
        }
        space = new FenceSpace(written);
    }

    @Override
    protected Connection connect() throws SQLException {
        return space.connect();
    }

    @Override
    protected void checkToken(Connection transaction, String name, long token) throws SQLException {
        fence.check(transaction, name, token);
    }
}
