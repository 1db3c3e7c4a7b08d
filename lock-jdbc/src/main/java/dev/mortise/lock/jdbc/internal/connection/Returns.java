package dev.mortise.lock.jdbc.internal.connection;

import dev.mortise.lock.internal.Deadline;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * Returns connections to the application's pool. A pool can use the network inside {@code close}, without a time limit:
 * DBCP opens a replacement for a broken connection there, and a pool may roll back or test a healthy one.
 */
final class Returns {
    /** The wait of a call that has no time left. It is normally enough to evict the connection. */
    private static final long SHORTEST_WAIT_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

    private Returns() {}

    /**
     * Runs the work on one of {@link OwnThreads}, and waits for it until the deadline, also through interrupts. Without
     * that wait, the next call could find the pool empty.
     */
    static void inBackground(Deadline deadline, Runnable work) {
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
        Deadline.after(Math.max(deadline.left(), SHORTEST_WAIT_NANOS)).awaitUninterruptibly(done::await);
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
