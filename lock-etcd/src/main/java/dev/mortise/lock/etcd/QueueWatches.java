package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.internal.transport.KeyWatch;
import dev.mortise.lock.internal.Deadline;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Watches on whole queues, one per name, shared by this client's waiters that have few claims ahead. A waiter learns
 * which keys are ahead when it joins the queue. Once the watch has reported them all deleted, the waiter has the lock
 * without another request. This is safe because no key can appear ahead later, and a watch reports every change after
 * its first revision, in order.
 *
 * <p>A watch stays open after its last waiter, so that it is already running when the next waiter joins. Thread-safe.
 */
final class QueueWatches {
    /** The number of watches above which unused ones are closed. */
    private static final int KEPT = 16;

    /** After this long without a waiter, a watch is closed at its next event. Until that event it costs nothing. */
    private static final long IDLE = TimeUnit.SECONDS.toNanos(3);

    /** The number of deletions remembered per name. An event can arrive before the response that listed its key. */
    private static final int REMEMBERED = 32;

    /** Opens a watch. Returns null if the transport's watches can miss events unnoticed. */
    interface Opener {
        @Nullable
        KeyWatch watch(StoredLayout keys, KeyWatch.Departures to);
    }

    private final Opener opener;

    /**
     * The watches by their range's first key, least recently used first. Guarded by this, as are all queues and places.
     */
    private final Map<String, WatchedQueue> lines = new LinkedHashMap<>();

    QueueWatches(Opener opener) {
        this.opener = opener;
    }

    /** Registers a waiter whose key is in the queue. Returns null if the transport cannot watch a whole queue. */
    synchronized @Nullable Place join(StoredLayout keys, String own) {
        WatchedQueue line = lines.remove(keys.start());
        if (line == null || line.over) {
            line = new WatchedQueue();
            line.watching = opener.watch(keys, line);
            if (line.watching == null) {
                return null;
            }
        }
        lines.put(keys.start(), line);
        Place place = new Place(line, own);
        line.places.add(place);
        return place;
    }

    /** Closes the watch of this name, unless a waiter uses it. */
    synchronized void leave(StoredLayout keys) {
        WatchedQueue line = lines.get(keys.start());
        if (line != null && line.places.isEmpty()) {
            lines.remove(keys.start());
            line.close();
        }
    }

    /** A deleted key, and the revision of its deletion. */
    private record Gone(String key, long revision) {}

    private final class WatchedQueue implements KeyWatch.Departures {
        private final List<Place> places = new ArrayList<>();
        private final Deque<Gone> last = new ArrayDeque<>();

        /** Every deletion after this revision is remembered. */
        private long from = Long.MAX_VALUE;

        private boolean over;
        private long idleFrom;
        private @Nullable KeyWatch watching;

        @Override
        public void begun(long revision) {
            synchronized (QueueWatches.this) {
                from = revision;
            }
        }

        @Override
        public void gone(String key, long revision) {
            synchronized (QueueWatches.this) {
                Gone gone = new Gone(key, revision);
                last.add(gone);
                if (last.size() > REMEMBERED) {
                    from = last.remove().revision();
                }
                places.forEach(place -> place.see(gone));
                if (places.isEmpty() && System.nanoTime() - idleFrom > IDLE) {
                    lines.values().remove(this);
                    close();
                }
            }
        }

        @Override
        public void over() {
            synchronized (QueueWatches.this) {
                over = true;
                places.forEach(place -> place.turn.complete(false));
            }
        }

        private void close() {
            over = true;
            if (watching != null) {
                watching.close();
            }
        }
    }

    /** One waiter's use of a watch. Used by the waiting thread only. */
    final class Place implements AutoCloseable {
        private final WatchedQueue line;
        private final String own;
        private final Set<String> ahead = new HashSet<>();
        private long revision = Long.MAX_VALUE;
        private final CompletableFuture<Boolean> turn = new CompletableFuture<>();

        private Place(WatchedQueue line, String own) {
            this.line = line;
            this.own = own;
        }

        /** Waits until the server has created the watch. Returns false if it has not. */
        boolean begun(Deadline limit) throws InterruptedException {
            KeyWatch watching = line.watching;
            return watching != null && watching.begun(limit);
        }

        /**
         * Starts tracking the keys ahead in this view. Returns false if the watch may have missed a deletion since
         * then.
         */
        boolean follows(QueueView seen) {
            synchronized (QueueWatches.this) {
                if (line.over || line.from > seen.revision()) {
                    return false;
                }
                seen.ahead().forEach(entry -> ahead.add(entry.key()));
                revision = seen.revision();
                line.last.forEach(this::see);
                return true;
            }
        }

        /**
         * Handles a deletion. One from before the view's revision is ignored, because the key may have been recreated.
         */
        private void see(Gone gone) {
            if (gone.revision() > revision) {
                if (gone.key().equals(own)) {
                    turn.complete(false);
                } else if (ahead.remove(gone.key()) && ahead.isEmpty()) {
                    turn.complete(true);
                }
            }
        }

        /**
         * Waits until all keys ahead are deleted. Returns false if the waiter's own key is deleted, the watch ends or
         * the deadline passes.
         */
        boolean await(Deadline limit) throws InterruptedException {
            try {
                Boolean mine = limit.await(turn);
                return mine != null && mine;
            } catch (ExecutionException e) {
                throw new IllegalStateException(e);
            }
        }

        @Override
        public void close() {
            synchronized (QueueWatches.this) {
                line.places.remove(this);
                line.idleFrom = System.nanoTime();
                for (Iterator<WatchedQueue> all = lines.values().iterator(); lines.size() > KEPT && all.hasNext(); ) {
                    WatchedQueue oldest = all.next();
                    if (oldest.places.isEmpty()) {
                        all.remove();
                        oldest.close();
                    }
                }
            }
        }
    }
}
