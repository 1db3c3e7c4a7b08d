package dev.mortise.lock.spring.internal.transaction;

import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.internal.concurrent.Threads;
import dev.mortise.lock.spring.internal.method.LockedMethod;
import java.lang.System.Logger.Level;
import java.sql.SQLException;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ThreadLocalRandom;
import org.springframework.core.NestedExceptionUtils;

/** Deletes the fence's rows of old events in the background, on one thread for each database. Thread-safe. */
public final class FencePruner implements AutoCloseable {
    private static final System.Logger LOG = System.getLogger("dev.mortise.lock.spring");

    /** The fence's table in one database. */
    public interface Table {
        /** Makes one pass, which {@code beforeStatement} ends by throwing. It blocks. */
        void prune(Runnable beforeStatement) throws SQLException;
    }

    private final Duration firstDelay;
    private final Duration interval;
    private final Set<Table> tables = ConcurrentHashMap.newKeySet();
    private final CountDownLatch closed = new CountDownLatch(1);

    /** The first pass is early, because an instance may not live for an interval. */
    public FencePruner(Duration firstDelay, Duration interval) {
        this.firstDelay = firstDelay;
        this.interval = interval;
    }

    void watch(Table table, LockedMethod method) {
        if (!tables.contains(table) && tables.add(table)) {
            // A routing DataSource shows such a thread its default target.
            Threads.isolated("mortise-fence-prune", () -> run(table, method)).start();
        }
    }

    private void run(Table table, LockedMethod method) {
        Set<String> reported = new HashSet<>();
        for (Duration pause = firstDelay; sleep(pause); pause = interval) {
            try {
                table.prune(this::requireOpen);
            } catch (SQLException | RuntimeException e) {
                // An outage must not use up the warning of a missing right.
                Throwable cause = NestedExceptionUtils.getMostSpecificCause(e);
                String kind = cause instanceof SQLException sql
                        ? String.valueOf(sql.getSQLState())
                        : cause.getClass().getName();
                LOG.log(
                        isOpen() && reported.add(kind) ? Level.WARNING : Level.DEBUG,
                        "cannot delete the rows of old events from mortise_fence, in the database of " + method + ": "
                                + cause.getMessage() + ". Events are still handled once, and Mortise keeps trying. If"
                                + " the table grows, check that this user has the DELETE right on it");
            }
        }
    }

    /** The time varies, so that instances do not act in step. Returns false once closed. */
    private boolean sleep(Duration about) {
        long nanos = (long) (about.toNanos() * ThreadLocalRandom.current().nextDouble(0.75, 1.25));
        return !Deadline.after(nanos).awaitUninterruptibly(closed::await);
    }

    private boolean isOpen() {
        return closed.getCount() > 0;
    }

    private void requireOpen() {
        if (!isOpen()) {
            throw new CancellationException("the application is shutting down");
        }
    }

    /** Interrupts no thread, because an interrupt can close one of the application's connections, or H2's file. */
    @Override
    public void close() {
        closed.countDown();
    }
}
