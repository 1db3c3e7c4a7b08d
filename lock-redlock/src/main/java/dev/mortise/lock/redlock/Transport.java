package dev.mortise.lock.redlock;

import dev.mortise.lock.redlock.internal.protocol.Node.RequestFailure;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** Sends scripts to one server and delivers their results. Thread-safe, and never blocks. */
interface Transport {
    /** Returns the server's host and port. */
    String name();

    /**
     * Runs a script. A {@link ServerConnection} keeps the requests in order unless the connection breaks; a
     * {@link ClientTransport} does not.
     *
     * @param whole whether to send the script's text instead of its digest
     * @return the script's result, as strings, longs and lists; fails only with {@link NoScript} or
     *     {@link RequestFailure}
     */
    CompletableFuture<List<Object>> run(Script script, boolean whole, List<String> keys, List<String> arguments);

    /** See {@link dev.mortise.lock.redlock.internal.protocol.Node#isSlow}. */
    default boolean isSlow() {
        return false;
    }

    /**
     * Drops the connection, if possible, because it delivered the response to another request and cannot be trusted.
     */
    void distrust(String why);

    /** Closes the transport's own connection, if it has one, and fails the pending requests. */
    void close();

    /** The server has not cached the script, so the request has had no effect. */
    final class NoScript extends Exception {
        private static final long serialVersionUID = 1;

        NoScript() {
            super("the server does not know the script", null, false, false);
        }
    }
}
