package dev.mortise.lock.internal.engine;

import dev.mortise.lock.internal.Nanos;
import java.util.Comparator;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Bounds the threads and the requests of one client's waits. An asynchronous request needs a slot, and a retry must fit
 * a rate. First requests go before retries. Guarded by the engine's mutex.
 */
final class Throttle {
    /** The slots for requests that may block in the store. */
    static final int BLOCKING_SLOTS = 24;

    /** The slots for requests without patience, which are used when the others are taken. */
    static final int BRIEF_SLOTS = 40;

    static final int RETRIES_PER_SECOND = 1_000;

    /** How many retries may go ahead of the rate. */
    static final int BURST = 100;

    /** After this many first requests a retry goes next, so that a stream of new calls cannot starve the waits. */
    static final int FIRST_REQUESTS_PER_RETRY = 8;

    private static final long INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1) / RETRIES_PER_SECOND;

    private static final Comparator<Request> BY_RANK =
            (a, b) -> a.rank != b.rank ? Long.signum(a.rank - b.rank) : Long.compare(a.order, b.order);

    private final EngineContext context;
    private final TreeSet<Request> firsts = new TreeSet<>(BY_RANK);
    private final TreeSet<Request> retries = new TreeSet<>(BY_RANK);
    private long order;
    private int blocking;
    private int brief;
    private long firstsInARow;
    private long nextRetry;
    private Alarms.@Nullable Alarm alarm;

    /** Keeps {@link #dispatch} from recursing when thousands of admitted requests end at once. */
    private boolean dispatching;

    Throttle(EngineContext context) {
        this.context = context;
        nextRetry = context.now() - BURST * INTERVAL_NANOS;
    }

    /** A request's place in a queue, and then its slot. */
    final class Request {
        private final boolean needsSlot;
        private final long rank;
        private final long order = Throttle.this.order++;
        private final Consumer<Request> send;
        private boolean queued = true;
        private boolean hasSlot;
        private boolean mayBlock = true;

        private Request(boolean needsSlot, long rank, Consumer<Request> send) {
            this.needsSlot = needsSlot;
            this.rank = rank;
            this.send = send;
        }

        boolean isQueued() {
            return queued;
        }

        /** Whether the request may wait in the store. */
        boolean mayBlock() {
            return mayBlock;
        }

        /** Leaves the queue, or frees the slot for the next request. Idempotent. */
        void end() {
            assert context.holdsMutex();
            if (queued) {
                queued = false;
                firsts.remove(this);
                retries.remove(this);
            } else if (hasSlot) {
                hasSlot = false;
                if (mayBlock) {
                    blocking--;
                } else {
                    brief--;
                }
                dispatch();
            }
        }
    }

    /** Runs {@code send} when a slot is free, which may be now. The rank is as for {@link #retry}. */
    Request first(long rank, Consumer<Request> send) {
        assert context.holdsMutex();
        return add(firsts, new Request(true, rank, send));
    }

    /**
     * Runs {@code send} when the rate allows it, which may be now.
     *
     * @param needsSlot false if the request runs on its caller's thread
     * @param rank a time; the retry with the earliest goes first
     */
    Request retry(boolean needsSlot, long rank, Consumer<Request> send) {
        assert context.holdsMutex();
        return add(retries, new Request(needsSlot, rank, send));
    }

    boolean hasBacklog() {
        return !firsts.isEmpty() || !retries.isEmpty();
    }

    private Request add(Set<Request> queue, Request request) {
        queue.add(request);
        dispatch();
        return request;
    }

    private void dispatch() {
        if (!dispatching) {
            dispatching = true;
            try {
                admitWhatFits();
            } finally {
                dispatching = false;
            }
        }
    }

    private void admitWhatFits() {
        for (Request next = take(); next != null; next = take()) {
            next.queued = false;
            if (next.needsSlot) {
                next.hasSlot = true;
                next.mayBlock = blocking < BLOCKING_SLOTS;
                if (next.mayBlock) {
                    blocking++;
                } else {
                    brief++;
                }
            }
            next.send.accept(next);
        }
        if (alarm == null && !retries.isEmpty() && hasRoomFor(retries.first())) {
            alarm = context.alarms().at(nextRetry, () -> {
                alarm = null;
                dispatch();
            });
        }
    }

    private @Nullable Request take() {
        long now = context.now();
        Request first = firsts.isEmpty() ? null : firsts.first();
        boolean firstFits = first != null && hasRoomFor(first);
        boolean retryFits = !retries.isEmpty() && hasRoomFor(retries.first()) && Nanos.reached(now, nextRetry);
        if (retryFits && (!firstFits || firstsInARow >= FIRST_REQUESTS_PER_RETRY)) {
            firstsInARow = 0;
            nextRetry = Nanos.later(nextRetry, now - BURST * INTERVAL_NANOS) + INTERVAL_NANOS;
            return retries.pollFirst();
        }
        if (firstFits) {
            firstsInARow++;
            firsts.remove(first);
            return first;
        }
        return null;
    }

    private boolean hasRoomFor(Request request) {
        return !request.needsSlot || blocking < BLOCKING_SLOTS || brief < BRIEF_SLOTS;
    }
}
