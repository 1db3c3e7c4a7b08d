package dev.mortise.lock.zookeeper.internal.connection;

import dev.mortise.lock.internal.concurrent.Threads;
import java.io.IOException;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooKeeper;

/**
 * Checks over a second handle whether a disconnected session still exists. Servers that lost their data silently refuse
 * the first handle, because it has seen a larger zxid. Thread-safe.
 */
final class ExpiryCheck {
    private static final Logger LOG = System.getLogger("dev.mortise.lock.zookeeper");

    private final Connector connector;
    private final LongSupplier ticker;
    private final Hosts.Listener allowedServers;
    private final Runnable onExpired;

    /** The time from which the wait for the next check counts. */
    private volatile long lostAt;

    ExpiryCheck(Connector connector, LongSupplier ticker, Hosts.Listener allowedServers, Runnable onExpired) {
        this.connector = connector;
        this.ticker = ticker;
        this.allowedServers = allowedServers;
        this.onExpired = onExpired;
        lostAt = ticker.getAsLong();
    }

    void countFrom(long time) {
        lostAt = time;
    }

    /** Starts a check on a new thread, once the wait has lasted for {@code lostFor} nanoseconds. */
    void startIfDue(ZooKeeper first, long lostFor, long sessionTimeout) {
        if (ticker.getAsLong() - lostAt >= lostFor) {
            // The check renews a live session, so the next one waits until it can have expired.
            countFrom(ticker.getAsLong() + sessionTimeout);
            Threads.start("mortise-zookeeper-ask", () -> run(first, lostFor));
        }
    }

    private void run(ZooKeeper first, long nanos) {
        CompletableFuture<KeeperState> outcome = new CompletableFuture<>();
        Connector.SecondHandle secondHandle;
        try {
            secondHandle = connector.secondHandle(
                    first,
                    event -> {
                        if (event.getState() == KeeperState.SyncConnected || event.getState() == KeeperState.Expired) {
                            outcome.complete(event.getState());
                        }
                    },
                    allowedServers);
        } catch (IOException e) {
            LOG.log(Level.DEBUG, "cannot open a second handle", e);
            return;
        }
        try {
            if (outcome.get(nanos, TimeUnit.NANOSECONDS) == KeeperState.Expired) {
                onExpired.run();
            }
        } catch (TimeoutException e) {
            // No server responded; retry later.
            countFrom(ticker.getAsLong());
        } catch (InterruptedException | ExecutionException e) {
            LOG.log(Level.DEBUG, "the session check failed", e);
        } finally {
            secondHandle.disconnectOnly();
        }
    }
}
