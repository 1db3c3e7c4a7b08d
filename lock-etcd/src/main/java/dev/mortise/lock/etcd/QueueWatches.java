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
 * Watches of whole lines, one for each name, shared by those of this client who wait for it and have few before them. Who enters
 * is told who is ahead; once all of them were seen to go, it is his turn, and he need not ask. That is certain because nobody
 * comes before him later, and because a watch tells all that happens after the revision at which it began, in that order.
 *
 * <p>One is kept after its last waiter, because the next one needs it before he enters. For any thread.
 */
final class QueueWatches {
    /** How many stay when nobody here waits by them. */
    private static final int KEPT = 16;

    /** So long after its last waiter it ends with the next key that goes. Until one goes it costs nothing. */
    private static final long IDLE = TimeUnit.SECONDS.toNanos(3);

    /** How many that went are remembered for each name: some go before the answer to the entering that saw them. */
    private static final int REMEMBERED = 32;

    /** Begins one; null where what a watch missed would not be known. */
    interface Opener {
        @Nullable
        KeyWatch watch(StoredLayout keys, KeyWatch.Departures to);
    }

    private final Opener opener;

    /** By the first key; the longest unused first. Guarded by this, as are all lines and places. */
    private final Map<String, WatchedQueue> lines = new LinkedHashMap<>();

    QueueWatches(Opener opener) {
        this.opener = opener;
    }

    /** For one who has entered. Null if this store cannot be followed so. */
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

    /** Ends the watch of this name, if nobody here waits by it. */
    synchronized void leave(StoredLayout keys) {
        WatchedQueue line = lines.get(keys.start());
        if (line != null && line.places.isEmpty()) {
            lines.remove(keys.start());
            line.close();
        }
    }

    /** A key that went. */
    private record Gone(String key, long revision) {}

    private final class WatchedQueue implements KeyWatch.Departures {
        private final List<Place> places = new ArrayList<>();
        private final Deque<Gone> last = new ArrayDeque<>();

        /** All that went after this revision are remembered. */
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

    /** Of one who waits, for his thread. */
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

        /** Waits until the store watches; false if it does not. */
        boolean begun(Deadline limit) throws InterruptedException {
            KeyWatch watching = line.watching;
            return watching != null && watching.begun(limit);
        }

        /** Whether it is told of all who go of those that were ahead then. */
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

        /** What went before the line was read was seen there: the same key can have been made again. */
        private void see(Gone gone) {
            if (gone.revision() > revision) {
                if (gone.key().equals(own)) {
                    turn.complete(false);
                } else if (ahead.remove(gone.key()) && ahead.isEmpty()) {
                    turn.complete(true);
                }
            }
        }

        /** Waits until all have gone. False if that is not known: he is no longer in the line himself, or the watch is over, or the time is. */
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
