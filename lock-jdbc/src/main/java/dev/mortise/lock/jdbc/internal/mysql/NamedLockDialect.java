package dev.mortise.lock.jdbc.internal.mysql;

import dev.mortise.lock.jdbc.internal.connection.PreparedConnection;
import dev.mortise.lock.jdbc.internal.sql.AdvisoryDialect;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HexFormat;
import java.util.List;

/** {@code GET_LOCK} as MariaDB and MySQL share it. Each session is a {@link NamedLockSession}. */
public interface NamedLockDialect extends AdvisoryDialect {
    String TRY = "SELECT GET_LOCK(?, 0), CONNECTION_ID()";
    String UNLOCK = "SELECT RELEASE_LOCK(?), CONNECTION_ID()";
    String HOLDS_KEY = "SELECT COALESCE(IS_USED_LOCK(?) = CONNECTION_ID(), 0)";

    /**
     * Of the whole server, so that the database goes into it; at most 64 characters of ASCII, in lower case, because servers
     * differ in what they take for the same name. Its derivation is frozen: others would not find each other in the queue.
     */
    static String key(String database, String table, String name) {
        try {
            byte[] digest = MessageDigest.getInstance("SHA-256")
                    .digest((database + "\0" + table + "\0" + name).getBytes(StandardCharsets.UTF_8));
            return "mortise_" + HexFormat.of().formatHex(digest, 0, 20);
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e);
        }
    }

    /** What such a function has answered: true, or false; NULL, if it was interrupted or failed, is neither. */
    static boolean answer(PreparedConnection db, List<Object[]> rows) throws SQLException {
        Object[] row = rows.get(0);
        if (((Number) row[1]).longValue() != ((NamedLockSession) db.session).id()) {
            throw NamedLockSession.proxied();
        }
        if (row[0] == null) {
            throw new SQLException("the server did not report whether it granted the lock", "70100", 1317);
        }
        return ((Number) row[0]).longValue() == 1;
    }

    /** NULL, too, says that the session does not have it. */
    static boolean unlocked(PreparedConnection db, List<Object[]> rows) throws SQLException {
        return rows.get(0)[0] != null && answer(db, rows);
    }

    @Override
    default void configure(PreparedConnection db, long leaseMillis) throws SQLException {
        // Whole seconds, rounded up: the row ends when it should in any case.
        try (Statement statement = db.session.connection().createStatement()) {
            statement.execute("SET SESSION wait_timeout = " + Math.max(1, (leaseMillis + 999) / 1000));
        }
    }

    @Override
    default boolean tryLock(PreparedConnection db, Object key) throws SQLException {
        return answer(db, db.queries(TRY, key).get(0));
    }

    @Override
    default boolean unlock(PreparedConnection db, Object key) throws SQLException {
        return unlocked(db, db.queries(UNLOCK, key).get(0));
    }
}
