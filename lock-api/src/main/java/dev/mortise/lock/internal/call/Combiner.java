package dev.mortise.lock.internal.call;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.internal.concurrent.IdleReset;
import dev.mortise.lock.internal.concurrent.ResponseTime;
import dev.mortise.lock.internal.concurrent.Threads;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * Sends concurrent calls of one kind to a store in batches, in the order of their arrival. Thread-safe.
 *
 * <p>A call that finds no other in progress runs alone, on its own thread. Any other call is queued for a sender thread,
 * so it never waits for a call that runs alone, and no caller's interrupt can break a shared request.
 *
 * @param <Q> a call's request
 * @param <R> its result
 */
public final class Combiner<Q, R> implements AutoCloseable {
    /** A batch must fit in the socket buffers, so that a server that stops reading cannot block its sender. */
    public static final int BATCH_BYTES = 32 * 1024;

    /** How far the batches can shrink. */
    private static final int LEAST_CALLS = 8;

    private enum Adapts {
        NOTHING,
        SIZE,
        SIZE_AND_RESERVE
    }

    public interface Sender<Q, R> {
        /**
         * Returns a result for each request, in their order. An empty result means that the request had no effect, and
         * that its call must run alone.
         *
         * @throws StoreFailure to fail every call of the batch
         */
        List<Optional<R>> send(List<Q> requests, Deadline deadline) throws StoreFailure, InterruptedException;
    }

    public interface Alone<R> {
        R run() throws StoreFailure, InterruptedException;
    }

    private final Sender<Q, R> sender;
    private final ExecutorService threads;

    /** A call with less time left joins no batch, because the earliest deadline in a batch applies to all its calls. */
    private final long leastNanos;

    private final long callTimeoutNanos;
    private final Adapts adapts;
    private final ResponseTime responseTime = new ResponseTime();

    private final IdleReset idle;

    @GuardedBy("this")
    private final Queue<Call> queue = new ArrayDeque<>();

    @GuardedBy("this")
    private int unusedSenders;

    @GuardedBy("this")
    private int mostCalls = Integer.MAX_VALUE;

    /** Keeps at most {@code senders} batches in flight. */
    public Combiner(String threadName, int senders, Duration callTimeout, Sender<Q, R> sender) {
        this(threadName, senders, callTimeout, sender, Adapts.NOTHING);
    }

    /** Also shrinks the batches when the store is too slow for them. */
    public static <Q, R> Combiner<Q, R> ofReleases(
            String threadName, int senders, Duration callTimeout, Sender<Q, R> sender) {
        return new Combiner<>(threadName, senders, callTimeout, sender, Adapts.SIZE);
    }

    /** As {@link #ofReleases}, and a call must have the {@linkplain ResponseTime#reserve reserve} left to join a batch. */
    public static <Q, R> Combiner<Q, R> ofAcquires(
            String threadName, int senders, Duration callTimeout, Sender<Q, R> sender) {
        return new Combiner<>(threadName, senders, callTimeout, sender, Adapts.SIZE_AND_RESERVE);
    }

    private Combiner(String threadName, int senders, Duration callTimeout, Sender<Q, R> sender, Adapts adapts) {
        this.sender = sender;
        this.adapts = adapts;
        callTimeoutNanos = Nanos.of(callTimeout);
        threads = Threads.cachedPool(threadName);
        leastNanos = callTimeoutNanos / 4;
        unusedSenders = senders;
        idle = new IdleReset(callTimeoutNanos, System::nanoTime, this::reset);
    }

    /**
     * Returns the result of the request, from a batch or from {@code alone}.
     *
     * @param bytes the approximate size of the request
     * @throws InterruptedException only if the request is in no batch. A later interrupt is left set
     */
    public R call(Q request, int bytes, Deadline deadline, Alone<R> alone) throws StoreFailure, InterruptedException {
        boolean first = idle.beginCall();
        try {
            Optional<R> result = first || deadline.left() <= leastNanos
                    ? Optional.empty()
                    : await(new Call(request, bytes, deadline));
            return result.isPresent() ? result.get() : alone.run();
        } finally {
            idle.endCall();
        }
    }

    private Optional<R> await(Call call) throws StoreFailure, InterruptedException {
        if (enqueue(call)) {
            try {
                threads.execute(this::drain);
            } catch (RejectedExecutionException | OutOfMemoryError noThread) {
                drain();
            }
        }
        try {
            if (!call.deadline.plus(-leastNanos).awaitInOrder(call.done::await) && call.take()) {
                throw StoreFailure.unavailable(
                        "earlier calls of this client kept the connections for too long",
                        "look for a slow or hanging server",
                        Effect.NONE);
            }
        } catch (InterruptedException e) {
            if (call.take()) {
                throw e;
            }
            Thread.currentThread().interrupt();
        }
        if (!call.deadline.awaitUninterruptibly(call.done::await)) {
            throw StoreFailure.unavailable("no response in time", "look for a slow or hanging server", Effect.POSSIBLE);
        }
        if (call.failure != null) {
            throw call.failure;
        }
        return call.result;
    }

    /** Returns whether the caller must start a sender. */
    private synchronized boolean enqueue(Call call) {
        queue.add(call);
        if (unusedSenders == 0) {
            return false;
        }
        unusedSenders--;
        return true;
    }

    /** Returns an empty list, and retires the sender, if no call is queued. */
    private synchronized List<Call> nextBatch() {
        List<Call> batch = new ArrayList<>();
        long needed = adapts == Adapts.SIZE_AND_RESERVE
                ? Math.max(leastNanos, responseTime.reserve(callTimeoutNanos))
                : leastNanos;
        for (int bytes = 0; bytes < BATCH_BYTES && batch.size() < mostCalls && !queue.isEmpty(); ) {
            Call call = queue.remove();
            if (call.deadline.left() > needed && call.take()) {
                batch.add(call);
                bytes += call.bytes;
            }
        }
        if (batch.isEmpty()) {
            unusedSenders++;
        }
        return batch;
    }

    private void drain() {
        for (List<Call> batch = nextBatch(); !batch.isEmpty(); batch = nextBatch()) {
            List<Q> requests = new ArrayList<>(batch.size());
            long left = Long.MAX_VALUE;
            for (Call call : batch) {
                requests.add(call.request);
                left = Math.min(left, call.deadline.left());
            }
            long sent = System.nanoTime();
            boolean answered = false;
            try {
                // The batch ends first, so that its callers get the cause of a timeout.
                List<Optional<R>> results =
                        sender.send(requests, Deadline.after(left - Math.min(left, leastNanos) / 8));
                for (int i = 0; i < batch.size(); i++) {
                    batch.get(i).result = results.get(i);
                }
                answered = true;
            } catch (Throwable e) {
                StoreFailure failure = e instanceof StoreFailure known
                        ? known
                        : new StoreFailure("a batch of calls failed", "see this exception's cause", Effect.POSSIBLE, e);
                batch.forEach(call -> call.failure = failure);
            }
            if (adapts != Adapts.NOTHING) {
                adapt(batch.size(), sent, answered);
            }
            batch.forEach(call -> call.done.countDown());
        }
    }

    /**
     * Halves the batches after one that timed out, or took longer than any reserve. Merely slow batches keep their size,
     * because on a distant store a smaller batch would take just as long.
     */
    private synchronized void adapt(int calls, long sent, boolean answered) {
        long took = System.nanoTime() - sent;
        boolean timedOut = !answered && took > leastNanos / 2;
        if (answered) {
            responseTime.addRound(sent, sent + took);
        } else if (timedOut) {
            responseTime.add(2 * took); // The response would have come later than the timeout.
        }
        if ((timedOut || took > callTimeoutNanos / 2) && calls > LEAST_CALLS) {
            mostCalls = Math.min(mostCalls, Math.max(LEAST_CALLS, calls / 2));
        } else if (answered && took < leastNanos && mostCalls < Integer.MAX_VALUE) {
            mostCalls++;
        }
    }

    private synchronized void reset() {
        responseTime.reset();
        mostCalls = Integer.MAX_VALUE;
    }

    /** Ends the idle threads. Queued and later calls still reach the {@link Sender}, which must refuse them. */
    @Override
    public void close() {
        threads.shutdown();
    }

    private final class Call {
        private final Q request;
        private final int bytes;
        private final Deadline deadline;
        private final AtomicBoolean taken = new AtomicBoolean();
        private final CountDownLatch done = new CountDownLatch(1);

        // Published by done.
        private Optional<R> result = Optional.empty();
        private @Nullable StoreFailure failure;

        Call(Q request, int bytes, Deadline deadline) {
            this.request = request;
            this.bytes = bytes;
            this.deadline = deadline;
        }

        /** Succeeds once: for the sender that puts the call in a batch, or for the caller that withdraws it. */
        boolean take() {
            return taken.compareAndSet(false, true);
        }
    }
}
