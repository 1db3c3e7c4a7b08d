package dev.mortise.lock.redis.internal.connection;

import dev.mortise.lock.internal.concurrent.Threads;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * The thread that closes borrowed connections whose reply is late. A socket timeout misses a reply that trickles in.
 */
final class Watchdog implements AutoCloseable {
    private static final long IDLE_STEP_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final Set<TimedConnection> connections = ConcurrentHashMap.newKeySet();
    private final long step;
    private final Thread thread = Threads.daemon("mortise-redis-watch", this::run);
    private volatile Runnable chore = () -> {};
    private volatile boolean watching;
    private volatile boolean closed;

    Watchdog(Duration callTimeout) {
        step = Math.max(TimeUnit.MILLISECONDS.toNanos(1), Math.min(callTimeout.toNanos() / 32, 50_000_000));
    }

    /**
     * Starts the thread.
     *
     * @param chore runs at least once a second, and must not block
     */
    void start(Runnable chore) {
        this.chore = chore;
        thread.start();
    }

    void add(TimedConnection connection) {
        connections.add(connection);
        if (closed) {
            connection.kill();
        }
    }

    void remove(TimedConnection connection) {
        connections.remove(connection);
    }

    /** Wakes the thread because a connection has a new deadline. */
    void wake() {
        if (!watching) {
            watching = true;
            LockSupport.unpark(thread);
        }
    }

    private void run() {
        while (!closed) {
            watching = false;
            chore.run();
            boolean armed = false;
            long now = System.nanoTime();
            for (TimedConnection connection : connections) {
                armed |= connection.isArmed();
                connection.killIfLate(now);
            }
            if (armed) {
                watching = true;
                LockSupport.parkNanos(this, step);
            } else if (!watching) {
                LockSupport.parkNanos(this, IDLE_STEP_NANOS);
            }
        }
    }

    /** Ends the calls in progress. */
    @Override
    public void close() {
        closed = true;
        LockSupport.unpark(thread);
        connections.forEach(TimedConnection::kill);
    }
}
