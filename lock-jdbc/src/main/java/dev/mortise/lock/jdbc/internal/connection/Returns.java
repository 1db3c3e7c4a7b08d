package dev.mortise.lock.jdbc.internal.connection;

import dev.mortise.lock.internal.Deadline;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;

/**
 * Returns connections to the application's pool. A pool can use the network inside {@code close}, without a time limit:
 * DBCP opens a replacement for a broken connection there, and a pool may roll back or test a healthy one.
 */
final class Returns {
    /** Normally enough for the pool to finish, so that the next borrower finds the connection and opens no other. */
    private static final Duration LONGEST_WAIT = Duration.ofMillis(250);

    private Returns() {}

    /** Runs the work on one of {@link OwnThreads}, and waits briefly for it, also through interrupts. */
    static void inBackground(Runnable work) {
        CountDownLatch done = new CountDownLatch(1);
        try {
            OwnThreads.POOL.execute(() -> {
                try {
                    work.run();
                } finally {
                    done.countDown();
                }
            });
        } catch (OutOfMemoryError noThread) {
            // The pool must not lose the connection.
            work.run();
            return;
        }
        Deadline.after(LONGEST_WAIT).awaitUninterruptibly(done::await);
    }

    /** Runs {@code first}, and closes the connection on this thread. */
    static void close(Connection connection, Runnable first) {
        try (connection) {
            first.run();
        } catch (SQLException | RuntimeException e) {
            // The connection has no uncommitted work of ours, and the call's result stands.
            System.getLogger(Returns.class.getName()).log(System.Logger.Level.DEBUG, "close", e);
        }
    }
}
