package dev.mortise.lock.zookeeper;

import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.internal.Threads;
import dev.mortise.lock.zookeeper.Session.Reply;
import java.io.IOException;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import org.apache.zookeeper.KeeperException.Code;

/** The client's ZooKeeper sessions, one per lease length, and bounded waits for their responses. Thread-safe. */
final class Sessions {
    private static final Logger LOG = System.getLogger("dev.mortise.lock.zookeeper");

    private final ReentrantLock lock = new ReentrantLock();

    /** The session for new claims, by lease. Guarded by {@link #lock}. */
    private final Map<Long, Session> current = new HashMap<>();

    /** Replaced sessions that still have claims. Guarded by {@link #lock}. */
    private final List<Session> old = new ArrayList<>();

    private final AtomicBoolean toldOfLease = new AtomicBoolean();
    private volatile boolean closed;
    private final Settings settings;
    private final Connector connector;

    Sessions(Settings settings, Connector connector) {
        this.settings = settings;
        this.connector = connector;
    }

    /** Returns a session that is proved for most of a lease. The caller must call {@link Session#removeUser}. */
    Session sessionFor(long lease, Deadline limit) throws StoreFailure, InterruptedException {
        while (true) {
            Session session;
            lock.lock();
            try {
                requireOpen();
                session = current.get(lease);
                if (session != null && isStale(session)) {
                    old.add(session);
                    session = null;
                }
                if (session == null) {
                    long asked = TimeUnit.NANOSECONDS.toMillis(lease * 2);
                    int parts = (int) Math.max(1, Math.min(100, 2 * lease / Math.max(1, settings.callTimeout() / 2)));
                    session = new Session(
                            connector,
                            lease,
                            (int) Math.min(asked, Integer.MAX_VALUE),
                            parts,
                            settings.shortest() / 4,
                            settings.context()::nanoTime);
                    current.put(lease, session);
                }
                session.addUser();
            } catch (IOException e) {
                throw StoreFailure.temporary(
                        String.valueOf(e.getMessage()), "see whether the address is right", false, e);
            } finally {
                lock.unlock();
            }
            boolean fine = false;
            try {
                if (limit.get(session.opened()) && !session.isDead()) {
                    if (session.grantedLease() < lease && toldOfLease.compareAndSet(false, true)) {
                        LOG.log(
                                Level.WARNING,
                                settings.store() + ": leases of " + lease / 1_000_000 + " ms were asked for, and are "
                                        + session.grantedLease() / 1_000_000
                                        + " ms: the servers' longest session (maxSessionTimeout) is "
                                        + session.timeout() / 1_000_000 + " ms, and must be twice the lease");
                    }
                    fine = true;
                    return session;
                }
                if (session.isRefused()) {
                    throw Failures.answered(
                            Code.AUTHFAILED.intValue(), settings.paths().root());
                }
            } catch (TimeoutException e) {
                throw StoreFailure.unavailable(
                        "no session in time",
                        "check that a majority of the servers runs and can be reached",
                        false,
                        null);
            } finally {
                if (!fine) {
                    session.removeUser();
                }
            }
            if (limit.isOver()) {
                throw StoreFailure.temporary("sessions end at once", "see the log of the servers", false, null);
            }
        }
    }

    private boolean isStale(Session session) {
        if (session.isDead()) {
            return true;
        }
        long now = settings.context().nanoTime();
        if (!session.proof().isOpened()) {
            // Give a connecting session time to open.
            return now - session.made() > Math.max(session.lease(), 2 * settings.callTimeout());
        }
        return session.proof().end() - now < session.grantedLease() / 10 * 6;
    }

    Reply answer(Session session, CompletableFuture<Reply> reply, Deadline until)
            throws StoreFailure, InterruptedException {
        long asked = settings.context().nanoTime();
        try {
            return until.get(reply);
        } catch (TimeoutException e) {
            session.kick(asked);
            throw Failures.silence("no answer in time");
        }
    }

    Reply again(Session session, Supplier<CompletableFuture<Reply>> ask, Deadline until)
            throws StoreFailure, InterruptedException {
        while (true) {
            Reply reply = answer(session, ask.get(), until);
            if (!reply.isToBeSentAgain()) {
                return reply;
            }
            waitForConnection(session, until);
        }
    }

    void waitForConnection(Session session, Deadline until) throws StoreFailure, InterruptedException {
        long left = until.left();
        if (left <= 0) {
            throw Failures.silence("no connection in time");
        }
        requireOpen();
        session.awaitConnected(Math.min(left, 100_000_000));
    }

    void requireOpen() throws StoreFailure {
        if (closed) {
            throw StoreFailure.closed();
        }
    }

    boolean isClosed() {
        return closed;
    }

    int size() {
        lock.lock();
        try {
            return current.size() + old.size();
        } finally {
            lock.unlock();
        }
    }

    /** Checks on disconnected sessions, and closes those without claims. Does not wait. */
    void closeUnused(long now) {
        List<Session> done = new ArrayList<>();
        lock.lock();
        try {
            current.values().forEach(session -> session.askAgain(settings.callTimeout()));
            old.forEach(session -> session.askAgain(settings.callTimeout()));
            current.values().removeIf(session -> {
                long idle = now - session.lastAnswer();
                boolean unused = session.isUnused()
                        && (session.isDead() || idle > Math.max(session.lease(), settings.callTimeout()));
                if (unused) {
                    done.add(session);
                }
                return unused;
            });
            old.removeIf(session -> session.isUnused() && done.add(session));
        } finally {
            lock.unlock();
        }
        done.forEach(session -> closeElsewhere(session, settings.callTimeout()));
    }

    /** Closes on a new thread, because closing waits for the server. */
    static Thread closeElsewhere(Session session, long nanos) {
        return Threads.start("mortise-zookeeper-close", () -> session.close(nanos));
    }

    void close() {
        List<Session> all = new ArrayList<>();
        lock.lock();
        try {
            if (closed) {
                return;
            }
            closed = true;
            all.addAll(current.values());
            all.addAll(old);
            current.clear();
            old.clear();
        } finally {
            lock.unlock();
        }
        List<Thread> threads = new ArrayList<>();
        for (Session session : all) {
            threads.add(closeElsewhere(session, settings.callTimeout()));
        }
        Deadline limit = Deadline.after(settings.callTimeout());
        for (Thread thread : threads) {
            try {
                thread.join(Math.max(1, TimeUnit.NANOSECONDS.toMillis(limit.left())));
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                return;
            }
        }
    }
}
