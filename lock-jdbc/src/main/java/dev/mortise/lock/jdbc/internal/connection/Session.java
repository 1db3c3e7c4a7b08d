package dev.mortise.lock.jdbc.internal.connection;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.concurrent.Callable;

/** One connection. Used by one thread at a time. */
public interface Session {
    Connection connection();

    /** How long what follows may take, where that can be limited. */
    void limit(long nanos) throws SQLException;

    /** Does this work with the connection: in a thread that is not interrupted, where the database needs that. */
    default <T> T run(Callable<T> work) throws SQLException {
        try {
            return work.call();
        } catch (SQLException | RuntimeException e) {
            throw e;
        } catch (Exception e) {
            throw new IllegalStateException(e);
        }
    }

    /** The statement, so that the database itself gives it up before that, where its text can say so. */
    default String limited(String sql) {
        return sql;
    }

    /** Whether {@link #limited} puts a statement of its own first, whose result must be skipped. */
    default boolean hasPreamble() {
        return false;
    }

    /** Sends one request, and reads its response. */
    default <T> T request(Request<T> request) throws SQLException {
        return request.send();
    }

    /**
     * Proves that the other side is still there, where it could have gone unnoticed. Asked before a session is used
     * that was not used for a while: then a statement need not be sent to find out, with an outcome unknown.
     */
    void requireAlive() throws SQLException;

    /**
     * Proves that what others open under this store's name is still what this connection works in.
     *
     * @throws SQLException if it is not: then what it answered means nothing
     */
    void requireSameStore() throws SQLException;

    void close();

    /** After this, which closes what was prepared on it: before its connection, which others may go on using. */
    default void close(Runnable first) {
        first.run();
        close();
    }

    interface Request<T> {
        T send() throws SQLException;
    }
}
