package dev.mortise.lock.jdbc;

import dev.mortise.lock.internal.Threads;
import java.sql.Connection;
import java.sql.Driver;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Connects to one store under one limit. Drivers count in seconds, or for each of several steps and addresses; only from
 * another thread is there one limit for all of them.
 *
 * <p>A connection that comes too late serves the next call. Else a busy server, which takes longer for a connection than a call may
 * last, would make one after the other, each for nothing, and serve nobody. Each call begins one of its own all the same: an
 * earlier one may be on its way to an address that never answers.
 */
final class Connector {
    /** Longer than it takes a caller that was told of the silence to ask again; an idle connection is not trusted for longer either. */
    static final Duration SOON = Duration.ofSeconds(1);

    private final long kept;

    /** Those who wait, in the order of their coming. */
    private final Deque<CompletableFuture<Connection>> callers = new ArrayDeque<>();

    /** Connections for which nobody waited. */
    private final Deque<Connection> late = new ArrayDeque<>();

    /** @param kept how long a connection that came too late waits for a call; then it is closed */
    Connector(Duration kept) {
        this.kept = kept.toNanos();
    }

    /** @throws SQLException as the driver throws it; or a {@link Refusal} if none has come in time */
    Connection connect(Driver driver, String url, Properties properties, long nanos) throws SQLException {
        long end = System.nanoTime() + nanos;
        CompletableFuture<Connection> caller = new CompletableFuture<>();
        synchronized (this) {
            Connection there = late.poll();
            if (there != null) {
                return there;
            }
            callers.add(caller);
        }
        Thread thread = Threads.daemon("mortise-jdbc-connect", () -> {
            try {
                Connection connection = driver.connect(url, properties);
                if (connection == null) {
                    throw new SQLException("the driver did not take the URL");
                }
                give(connection, caller);
            } catch (Throwable e) {
                caller.completeExceptionally(e);
            }
        });
        try {
            thread.start();
        } catch (OutOfMemoryError e) {
            // No more threads. Not thrown from here: the caller may have been given another one's connection by now.
            caller.completeExceptionally(e);
        }
        boolean interrupted = false;
        try {
            while (true) {
                try {
                    return caller.get(Math.max(0, end - System.nanoTime()), TimeUnit.NANOSECONDS);
                } catch (InterruptedException e) {
                    interrupted = true;
                } catch (TimeoutException e) {
                    SQLException silence = Refusal.temporary(
                            "the server did not answer within "
                                    + Duration.ofNanos(nanos).toMillis() + " ms",
                            "check that the server runs, and that no firewall is between",
                            null);
                    if (caller.completeExceptionally(silence)) {
                        throw silence;
                    }
                    // It has come at this very moment.
                    end = Long.MAX_VALUE / 2 + System.nanoTime();
                } catch (ExecutionException e) {
                    Throwable cause = e.getCause() == null ? e : e.getCause();
                    throw cause instanceof SQLException sql
                            ? sql
                            : new SQLException("no connection (" + cause + ")", "08001", cause);
                }
            }
        } finally {
            synchronized (this) {
                callers.removeIf(each -> each == caller);
            }
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /** To who began it; if he has gone, to whoever has waited longest, or to who comes soon. */
    private void give(Connection connection, CompletableFuture<Connection> own)
            throws SQLException, InterruptedException {
        synchronized (this) {
            if (own.complete(connection)) {
                return;
            }
            for (CompletableFuture<Connection> caller : callers) {
                if (caller.complete(connection)) {
                    return;
                }
            }
            late.add(connection);
        }
        TimeUnit.NANOSECONDS.sleep(kept);
        synchronized (this) {
            if (!late.remove(connection)) {
                return;
            }
        }
        connection.close();
    }
}
