package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.Wire.Departures;
import dev.mortise.lock.etcd.Wire.Watching;
import dev.mortise.lock.internal.Deadline;
import io.etcd.jetcd.api.Event;
import io.etcd.jetcd.api.WatchCancelRequest;
import io.etcd.jetcd.api.WatchCreateRequest;
import io.etcd.jetcd.api.WatchRequest;
import io.etcd.jetcd.api.WatchResponse;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;

/** The stream for watches. It routes events to each watch, and ends all watches when it breaks. */
final class WatchStream extends SharedStream<WatchRequest, WatchResponse> {
    private static final Logger LOG = System.getLogger(WatchStream.class.getName());

    /** Watches without an id yet, in request order. The create responses arrive in that order. */
    private final Deque<Signal> asked = new ArrayDeque<>();

    private final Map<Long, Signal> signals = new HashMap<>();

    WatchStream(Connections connections, Current<WatchStream> current) {
        super(connections, current);
    }

    @Override
    String what() {
        return "watches";
    }

    /** Watches from the current revision, because etcd delivers past events only every 100 ms. */
    Watching watch(WatchCreateRequest.Builder what, @Nullable Departures to) {
        Signal signal = new Signal(this, to);
        boolean over;
        synchronized (lock) {
            over = isOver();
            if (!over) {
                asked.add(signal);
                boolean unused = send(WatchRequest.newBuilder()
                        .setCreateRequest(what.addFilters(WatchCreateRequest.FilterType.NOPUT))
                        .build());
            }
        }
        if (over) {
            signal.end();
        }
        return signal;
    }

    private void remove(Signal signal) {
        synchronized (lock) {
            signal.unwanted = true;
            if (signal.id >= 0 && signals.remove(signal.id) != null && !isOver()) {
                cancelWatch(signal.id);
            }
        }
    }

    /** The lock is held. */
    private void cancelWatch(long id) {
        boolean unused = send(WatchRequest.newBuilder()
                .setCancelRequest(WatchCancelRequest.newBuilder().setWatchId(id))
                .build());
    }

    @Override
    void take(WatchResponse answer) {
        Signal signal;
        synchronized (lock) {
            signal = answer.getCreated() ? asked.poll() : signals.get(answer.getWatchId());
            if (signal == null) {
                return;
            }
            if (answer.getCreated() && !answer.getCanceled()) {
                if (signal.unwanted) {
                    cancelWatch(answer.getWatchId());
                    return;
                }
                signal.id = answer.getWatchId();
                signals.put(signal.id, signal);
            }
        }
        if (answer.getCanceled()) {
            LOG.log(Level.DEBUG, store() + ": a watch was refused: " + answer.getCancelReason());
            if (answer.getCancelReason().contains("permission denied")
                    || answer.getCancelReason().contains("invalid auth token")) {
                // A stream keeps its first auth token. The next unary call tells a stale token from missing rights.
                cancel("another token is needed");
            }
            signal.end();
        } else if (answer.getCreated()) {
            signal.begin(answer.getHeader().getRevision());
        } else if (answer.getEventsCount() > 0) {
            signal.events(answer.getEventsList());
        }
    }

    @Override
    Runnable drop() {
        List<Signal> all = new ArrayList<>(signals.values());
        all.addAll(asked);
        signals.clear();
        asked.clear();
        return () -> all.forEach(Signal::end);
    }

    private static final class Signal implements Watching {
        private final WatchStream on;
        private final @Nullable Departures to;

        /** Assigned by etcd; negative until then. The stream's lock guards this and {@link #unwanted}. */
        private long id = -1;

        private boolean unwanted;
        private final long made = System.nanoTime();
        private final CompletableFuture<Boolean> begun = new CompletableFuture<>();
        private final CompletableFuture<Boolean> told = new CompletableFuture<>();
        private volatile boolean broken;

        Signal(WatchStream on, @Nullable Departures to) {
            this.on = on;
            this.to = to;
        }

        void begin(long revision) {
            if (to != null) {
                to.begun(revision);
            }
            begun.complete(true);
        }

        void events(List<Event> all) {
            if (to == null) {
                told.complete(true);
            } else {
                all.forEach(each -> to.gone(
                        each.getKv().getKey().toStringUtf8(), each.getKv().getModRevision()));
            }
        }

        void end() {
            broken = true;
            if (to != null) {
                to.over();
            }
            begun.complete(false);
            told.complete(true);
        }

        @Override
        public boolean begun(Deadline limit) throws InterruptedException {
            Boolean yes = got(begun, limit);
            if (yes == null) {
                on.hasNotAnswered(made);
            }
            return yes != null && yes;
        }

        @Override
        public boolean await(Deadline limit) throws InterruptedException {
            return got(told, limit) != null;
        }

        private static @Nullable Boolean got(Future<Boolean> future, Deadline limit) throws InterruptedException {
            try {
                return limit.await(future);
            } catch (ExecutionException e) {
                throw new IllegalStateException(e);
            }
        }

        @Override
        public boolean isBroken() {
            return broken;
        }

        @Override
        public void close() {
            on.remove(this);
        }
    }
}
