package dev.mortise.lock.zookeeper;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.zookeeper.internal.connection.Connector;
import dev.mortise.lock.zookeeper.internal.connection.Failures;
import dev.mortise.lock.zookeeper.internal.connection.Session;
import dev.mortise.lock.zookeeper.internal.connection.Session.Reply;
import dev.mortise.lock.zookeeper.internal.connection.Sessions;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.zookeeper.KeeperException.Code;

/** Opens a first session at connect, to create the root node and learn the servers' limits. */
final class Probe {
    private Probe() {}

    /** Returns the session timeout that the servers grant when asked for {@code shortestLease}. */
    static Duration run(
            String store, Connector connector, String chroot, Duration shortestLease, BackendContext context) {
        StoredLayout paths = new StoredLayout(chroot);
        Deadline limit = Deadline.after(context.callTimeout().toNanos());
        int asked = (int) shortestLease.toMillis();
        try {
            while (true) {
                // ZooKeeper's client limits a connection attempt to the session timeout, then sleeps up to a second.
                boolean last = limit.left() <= TimeUnit.MILLISECONDS.toNanos(2L * asked);
                Session first = new Session(connector, 0, asked, 1, context);
                try {
                    Deadline until = last ? limit : Deadline.after(TimeUnit.MILLISECONDS.toNanos(asked));
                    if (!until.get(first.state().opened())) {
                        throw first.state().isRefused()
                                ? Failures.ofCode(Code.AUTHFAILED.intValue(), paths.root())
                                : Failures.noResponse("the session ended at once");
                    }
                    Duration shortest = Duration.ofNanos(first.proof().timeout());
                    Reply root = new RootNode(paths, chroot).ensure(first, limit);
                    if (!root.is(Code.SESSIONEXPIRED)) {
                        return shortest;
                    }
                } catch (TimeoutException e) {
                    if (!last) {
                        if (limit.left() < callTimeoutShare(context) * 2) {
                            asked = Math.min(asked * 4, 60_000); // Connecting is slow: ask for a longer session.
                        }
                        continue;
                    }
                    throw Failures.noResponse(
                            "no session within " + context.callTimeout().toMillis() + " ms ("
                                    + connector.diagnose((int)
                                            Math.max(50, context.callTimeout().toMillis() / 8)) + ")");
                } finally {
                    if (first.state().opened().isDone()) {
                        first.state().close(callTimeoutShare(context));
                    } else {
                        Sessions.closeElsewhere(first, context.callTimeout().toNanos());
                    }
                }
            }
        } catch (StoreFailure e) {
            throw e.withoutEffect().toException(store, "open");
        } catch (IOException e) {
            throw new LockStoreException(
                    store, "open: " + e.getMessage(), "check the address", /* mayHaveTakenEffect= */ false, e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new LockStoreException(store, "open: interrupted", "try again", /* mayHaveTakenEffect= */ false, e);
        }
    }

    private static long callTimeoutShare(BackendContext context) {
        return context.callTimeout().toNanos() / 4;
    }
}
