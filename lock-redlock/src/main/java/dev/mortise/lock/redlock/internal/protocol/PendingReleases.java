package dev.mortise.lock.redlock.internal.protocol;

import static dev.mortise.lock.redlock.internal.protocol.Quorum.MILLI;

import dev.mortise.lock.internal.concurrent.Backoff;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Sends a release to one server, and retries until the server acknowledges it or the key must have expired.
 * Thread-safe.
 */
final class PendingReleases {
    /** The most pending releases per server. Beyond that the oldest is dropped, and its key expires. */
    private static final int MAX_PENDING = 1000;

    private static final long FIRST_PAUSE_NANOS = 5 * MILLI;
    private static final long LONGEST_PAUSE_NANOS = 1000 * MILLI;

    private final List<Backlog> backlogs = new ArrayList<>();
    private final Quorum quorum;
    private final Leftovers leftovers;

    PendingReleases(Quorum quorum, Leftovers leftovers) {
        this.leftovers = leftovers;
        this.quorum = quorum;
        for (int i = 0; i < quorum.size(); i++) {
            backlogs.add(new Backlog());
        }
    }

    private record Pending(String name, String owner, long until, Runnable onRemoved) {}

    /**
     * The releases that one server has not acknowledged. Their keys would block other clients until the leases expire.
     * Guarded by the enclosing object.
     */
    private static final class Backlog {
        private final Deque<Pending> pending = new ArrayDeque<>();
        private boolean retrying;
        private final Backoff backoff = new Backoff(FIRST_PAUSE_NANOS, LONGEST_PAUSE_NANOS);
    }

    CompletableFuture<Boolean> releaseAt(int node, String name, String owner) {
        return releaseAt(node, name, owner, () -> {});
    }

    /** Sends the release, and runs {@code onRemoved} if this request or one of its retries removes the key. */
    CompletableFuture<Boolean> releaseAt(int node, String name, String owner, Runnable onRemoved) {
        CompletableFuture<Boolean> released = quorum.node(node).release(name, owner, Long.MAX_VALUE);
        leftovers.released(owner);
        quorum.then(released, (response, failure) -> {
            if (response == null) {
                leftovers.releaseFailed(owner);
                enqueue(node, name, owner, onRemoved);
            } else if (response) {
                onRemoved.run();
            }
        });
        return released;
    }

    private void enqueue(int node, String name, String owner, Runnable onRemoved) {
        Backlog backlog = backlogs.get(node);
        long until = quorum.now() + quorum.terms().longestMillis() * MILLI;
        long pause;
        synchronized (this) {
            if (quorum.isClosed()) {
                return;
            }
            if (backlog.pending.size() == MAX_PENDING) {
                backlog.pending.removeFirst();
            }
            backlog.pending.addLast(new Pending(name, owner, until, onRemoved));
            if (backlog.retrying) {
                return;
            }
            backlog.retrying = true;
            pause = backlog.backoff.next();
        }
        quorum.after(pause, () -> retry(node));
    }

    /** Retries the oldest release alone, so that a server that is down gets few requests. */
    private void retry(int node) {
        Backlog backlog = backlogs.get(node);
        Pending first;
        synchronized (this) {
            long now = quorum.now();
            backlog.pending.removeIf(o -> o.until() - now < 0);
            first = quorum.isClosed() ? null : backlog.pending.peekFirst();
            if (first == null) {
                backlog.retrying = false;
                backlog.backoff.reset();
                return;
            }
        }
        Pending pending = first;
        AtomicBoolean once = new AtomicBoolean();
        Runnable late = quorum.after(2 * quorum.nodeTimeout(), () -> onRetried(node, pending, false, once));
        quorum.then(quorum.node(node).release(pending.name(), pending.owner(), Long.MAX_VALUE), (response, failure) -> {
            late.run();
            if (Boolean.TRUE.equals(response)) {
                pending.onRemoved().run();
            }
            onRetried(node, pending, response != null, once);
        });
    }

    private void onRetried(int node, Pending pending, boolean acknowledged, AtomicBoolean once) {
        if (!once.compareAndSet(false, true)) {
            return;
        }
        Backlog backlog = backlogs.get(node);
        long pause;
        synchronized (this) {
            if (acknowledged) {
                backlog.pending.remove(pending);
                backlog.backoff.reset();
            }
            pause = backlog.backoff.next();
        }
        if (acknowledged) {
            retry(node);
        } else {
            quorum.after(pause, () -> retry(node));
        }
    }
}
