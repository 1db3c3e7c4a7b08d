package dev.mortise.lock.jdbc;

import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.Threads;
import dev.mortise.lock.spi.BackendContext;
import java.sql.SQLException;
import java.util.Deque;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * The pool of sessions for strategy {@code advisory}. Thread-safe.
 *
 * <p>A session returns to the pool only after the server has confirmed that it holds no advisory lock. After an error,
 * an interrupt or a timeout that is unknown, so the session is closed.
 */
final class AdvisorySessions {
    static final long FIRST_NAP = TimeUnit.MILLISECONDS.toNanos(5);
    static final long LONGEST_NAP = TimeUnit.MILLISECONDS.toNanos(200);

    /** Extra sessions for lookups and for clearing rows. */
    static final int OTHERS = 2;

    /** A session that was not used for longer is tried before it is used. */
    private static final long FRESH = TimeUnit.SECONDS.toNanos(1);

    private final Semaphore others = new Semaphore(OTHERS, true);

    private final Set<AdvisorySession> all = ConcurrentHashMap.newKeySet();

    /** Those with no key that nobody uses, the latest used first. */
    private final Deque<AdvisorySession> idle = new ConcurrentLinkedDeque<>();

    /** In the time of {@link System#nanoTime}; 0 if none is to come. */
    private final AtomicLong nextSweep = new AtomicLong();

    private final ExecutorService threads = Threads.cachedPool("mortise-jdbc-session");
    private volatile boolean again;
    private volatile boolean closed;
    private final AdvisoryDialect dialect;
    private final BackendContext context;
    private final Runnable onSweep;

    AdvisorySessions(AdvisoryDialect dialect, BackendContext context, Runnable onSweep) {
        this.dialect = dialect;
        this.context = context;
        this.onSweep = onSweep;
    }

    Executor threads() {
        return threads;
    }

    interface Work<T> {
        T on(AdvisorySession session) throws SQLException;
    }

    /** Runs work that takes no key, and retries while the database is busy. */
    <T> T uninterrupted(String tried, boolean writes, Deadline end, Work<T> work) {
        if (!end.awaitUninterruptibly(others::tryAcquire)) {
            throw Failures.timeout(
                    dialect,
                    tried,
                    "other calls of this client kept its sessions for too long",
                    "look for a slow or hanging server, and for who keeps rows locked",
                    false);
        }
        try {
            long nap = FIRST_NAP;
            while (true) {
                AdvisorySession session = null;
                try {
                    requireOpen(tried);
                    session = borrow(0, end);
                    limit(session, end);
                    T answer = work.on(session);
                    giveBack(session);
                    return answer;
                } catch (SQLException e) {
                    discard(session);
                    requireOpen(tried);
                    if (dialect.isBroken(e)) {
                        closeIdle();
                    }
                    if (!dialect.isBusy(e) || end.left() <= Math.min(dialect.leastNanos(), callNanos() / 2) + nap) {
                        throw Failures.of(
                                dialect, tried, e, writes && session != null && dialect.mayHaveTakenEffect(e));
                    }
                } catch (RuntimeException e) {
                    discard(session);
                    throw e;
                }
                end.pauseUninterruptibly(nap / 2 + ThreadLocalRandom.current().nextLong(nap));
                nap = Math.min(2 * nap, LONGEST_NAP);
            }
        } finally {
            others.release();
        }
    }

    @Nullable
    Row look(AdvisorySession session, String tried, String name) throws SQLException {
        return StoredLayout.ownRow(session.db().query(dialect.statements().look(), Row::new, name), dialect, tried);
    }

    /** Returns a session without a key whose idle timeout is {@code lease} milliseconds; 0 accepts any. */
    AdvisorySession borrow(long lease, Deadline end) throws SQLException {
        for (AdvisorySession session = idle.poll(); session != null; session = idle.poll()) {
            if (session.age() > session.longestIdle()) {
                discard(session);
                continue;
            }
            try {
                // A quarter at most: if it hangs, there must be time left for a new one.
                limit(session, end.part(callNanos() / 4));
                if (lease > 0 && session.lease() != lease) {
                    session.settle(dialect, lease);
                } else if (session.age() > FRESH) {
                    session.db().session.requireAlive();
                }
                return session;
            } catch (SQLException e) {
                System.getLogger(AdvisorySessions.class.getName()).log(System.Logger.Level.DEBUG, "idle session", e);
                discard(session);
                // The others were not used for even longer.
                closeIdle();
            }
        }
        long settled = lease > 0 ? lease : Math.max(1, 4 * context.callTimeout().toMillis());
        AdvisorySession session = new AdvisorySession(new Connected(dialect.open(again, limited(end))), settled);
        all.add(session);
        boolean kept = false;
        try {
            limit(session, end);
            session.settle(dialect, settled);
            again = true;
            kept = true;
            return session;
        } finally {
            if (!kept || closed) {
                discard(session);
            }
        }
    }

    /** How long what follows may take, and how long it may wait for a row. */
    void limit(AdvisorySession session, Deadline end) throws SQLException {
        long left = limited(end);
        session.db().session.limit(left);
        // Half of it, so that the database gives up, and says so, before we do.
        session.db().waits = Math.max(1, TimeUnit.NANOSECONDS.toMillis(left / 2));
    }

    private long limited(Deadline end) {
        return Math.max(1, Math.min(end.left(), callNanos()));
    }

    void giveBack(ClaimState state, AdvisorySession session) {
        // First, because another call may borrow the session at once.
        state.uses(null);
        giveBack(session);
    }

    /** A session that has no key. */
    private void giveBack(AdvisorySession session) {
        session.db().used = System.nanoTime();
        idle.push(session);
        if (closed) {
            closeIdle();
        } else {
            sweepIn(session.longestIdle());
        }
    }

    /** Closes a session whose state is unknown. */
    void discard(@Nullable AdvisorySession session) {
        if (session != null) {
            all.remove(session);
            // Not its statements one by one: some drivers would send a cancel for one that is under way.
            session.db().session.close();
        }
    }

    void closeIdle() {
        for (AdvisorySession session = idle.poll(); session != null; session = idle.poll()) {
            discard(session);
        }
    }

    void sweepIn(long nanos) {
        long at = System.nanoTime() + nanos + 1;
        long before = nextSweep.getAndUpdate(next -> next == 0 || at - next < 0 ? at : next);
        if (!closed && (before == 0 || at - before < 0)) {
            Executor later = CompletableFuture.delayedExecutor(nanos + 1, TimeUnit.NANOSECONDS, threads);
            later.execute(() -> sweep(at));
        }
    }

    /** Closes idle sessions before the server does, and lets the backend drop expired claims. */
    private void sweep(long at) {
        if (!nextSweep.compareAndSet(at, 0)) {
            // An earlier sweep replaced this one, and schedules the next.
            return;
        }
        for (AdvisorySession session : List.copyOf(idle)) {
            if (session.age() > session.longestIdle() && idle.remove(session)) {
                discard(session);
            }
        }
        onSweep.run();
        all.stream().mapToLong(AdvisorySession::longestIdle).min().ifPresent(this::sweepIn);
    }

    long callNanos() {
        return context.callTimeout().toNanos();
    }

    Deadline callEnd() {
        return Deadline.after(callNanos());
    }

    void requireOpen(String tried) {
        if (closed) {
            throw Failures.closed(dialect, tried);
        }
    }

    void close() {
        closed = true;
        closeIdle();
        // Calls in progress fail. Held claims keep their rows until they expire.
        all.forEach(AdvisorySession::abort);
        all.clear();
        threads.shutdown();
    }
}
