package dev.mortise.lock.etcd;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import dev.mortise.lock.etcd.internal.transport.KeyWatch;
import dev.mortise.lock.internal.concurrent.Deadline;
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
    private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(3);

    /** The number of deletions remembered per name. An event can arrive before the response that listed its key. */
    private static final int REMEMBERED = 32;

    /** Opens a watch. Returns null if the transport's watches can miss events unnoticed. */
    interface Opener {
        @Nullable
        KeyWatch watch(StoredLayout keys, KeyWatch.DeletionListener listener);
    }

    private final Opener opener;

    /**
     * The watches by their range's first key, least recently used first. The monitor also guards all queues and places.
     */
    @GuardedBy("this")
    private final Map<String, WatchedQueue> queues = new LinkedHashMap<>();

    QueueWatches(Opener opener) {
        this.opener = opener;
    }

    /** Registers a waiter whose key is in the queue. Returns null if the transport cannot watch a whole queue. */
    synchronized @Nullable Waiter join(StoredLayout keys, String own) {
        WatchedQueue queue = queues.remove(keys.start());
        if (queue == null || queue.ended) {
            queue = new WatchedQueue();
            queue.keyWatch = opener.watch(keys, queue);
            if (queue.keyWatch == null) {
                return null;
            }
        }
        queues.put(keys.start(), queue);
        Waiter waiter = new Waiter(queue, own);
        queue.waiters.add(waiter);
        return waiter;
    }

    /** Closes the watch of this name, unless a waiter uses it. */
    synchronized void leave(StoredLayout keys) {
        WatchedQueue queue = queues.get(keys.start());
        if (queue != null && queue.waiters.isEmpty()) {
            queues.remove(keys.start());
            queue.close();
        }
    }

    /** A deleted key, and the revision of its deletion. */
    private record Deletion(String key, long revision) {}

    private final class WatchedQueue implements KeyWatch.DeletionListener {
        private final List<Waiter> waiters = new ArrayList<>();
        private final Deque<Deletion> recent = new ArrayDeque<>();

        /** Every deletion after this revision is remembered. */
        private long from = Long.MAX_VALUE;

        private boolean ended;
        private long idleFrom;
        private @Nullable KeyWatch keyWatch;

        @Override
        public void begun(long revision) {
            synchronized (QueueWatches.this) {
                from = revision;
            }
        }

        @Override
        public void deleted(String key, long revision) {
            synchronized (QueueWatches.this) {
                Deletion deleted = new Deletion(key, revision);
                recent.add(deleted);
                if (recent.size() > REMEMBERED) {
                    from = recent.remove().revision();
                }
                waiters.forEach(waiter -> waiter.onDeletion(deleted));
                if (waiters.isEmpty() && System.nanoTime() - idleFrom > IDLE_NANOS) {
                    queues.values().remove(this);
                    close();
                }
            }
        }

        @Override
        public void ended() {
            synchronized (QueueWatches.this) {
                ended = true;
                waiters.forEach(waiter -> waiter.first.complete(false));
            }
        }

        private void close() {
            ended = true;
            if (keyWatch != null) {
                keyWatch.close();
            }
        }
    }

    /** One waiter's use of a watch. Used by the waiting thread only. */
    final class Waiter implements AutoCloseable {
        private final WatchedQueue queue;
        private final String own;
        private final Set<String> ahead = new HashSet<>();
        private long revision = Long.MAX_VALUE;
        private final CompletableFuture<Boolean> first = new CompletableFuture<>();

        private Waiter(WatchedQueue queue, String own) {
            this.queue = queue;
            this.own = own;
        }

        /** Waits until the server has created the watch. Returns false if it has not. */
        boolean begun(Deadline limit) throws InterruptedException {
            KeyWatch keyWatch = queue.keyWatch;
            return keyWatch != null && keyWatch.begun(limit);
        }

        /**
         * Starts tracking the keys ahead in this view. Returns false if the watch may have missed a deletion since
         * then.
         */
        boolean tracks(QueueView seen) {
            synchronized (QueueWatches.this) {
                if (queue.ended || queue.from > seen.revision()) {
                    return false;
                }
                seen.ahead().forEach(entry -> ahead.add(entry.key()));
                revision = seen.revision();
                queue.recent.forEach(this::onDeletion);
                return true;
            }
        }

        /**
         * Handles a deletion. One from before the view's revision is ignored, because the key may have been recreated.
         */
        private void onDeletion(Deletion deleted) {
            if (deleted.revision() > revision) {
                if (deleted.key().equals(own)) {
                    first.complete(false);
                } else if (ahead.remove(deleted.key()) && ahead.isEmpty()) {
                    first.complete(true);
                }
            }
        }

        /**
         * Waits until all keys ahead are deleted. Returns false if the waiter's own key is deleted, the watch ends or
         * the deadline passes.
         */
        boolean await(Deadline limit) throws InterruptedException {
            try {
                Boolean isFirst = limit.await(first);
                return isFirst != null && isFirst;
            } catch (ExecutionException e) {
                throw new IllegalStateException(e);
            }
        }

        @Override
        public void close() {
            synchronized (QueueWatches.this) {
                queue.waiters.remove(this);
                queue.idleFrom = System.nanoTime();
                for (Iterator<WatchedQueue> all = queues.values().iterator(); queues.size() > KEPT && all.hasNext(); ) {
                    WatchedQueue oldest = all.next();
                    if (oldest.waiters.isEmpty()) {
                        all.remove();
                        oldest.close();
                    }
                }
            }
        }
    }
}
