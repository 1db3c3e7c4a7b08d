package dev.mortise.lock;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;

/**
 * Closes a client without giving a lock away under running work. A claim is released once its holder's loss callbacks
 * and body have returned, or else at its deadline.
 */
final class Shutdown {
    private record Body(Thread thread, CompletableFuture<Void> returned) {}

    /** Guarded by the engine's mutex. */
    private final Map<Hold, Body> bodies = new HashMap<>();

    private final EngineContext context;
    private final Undos undos;
    private final HoldTable holds;
    private final Waiters waiters;
    private final Adoption adoption;

    Shutdown(EngineContext context, Undos undos, HoldTable holds, Waiters waiters, Adoption adoption) {
        this.context = context;
        this.undos = undos;
        this.holds = holds;
        this.waiters = waiters;
        this.adoption = adoption;
    }

    /** Registers a body that runs on this thread. Throws if the lease is already lost. */
    void enterBody(Hold hold) {
        context.lock();
        try {
            holds.requireHeld(hold);
            bodies.put(hold, new Body(Thread.currentThread(), new CompletableFuture<>()));
        } finally {
            context.unlock();
        }
    }

    void exitBody(Hold hold) {
        context.lock();
        try {
            Objects.requireNonNull(bodies.remove(hold)).returned().complete(null);
        } finally {
            context.unlock();
        }
    }

    /**
     * Waits at most one call timeout for the holders, then for the releases. Does nothing if already closed.
     *
     * @param dispose closes the backend and the threads. While a holder still works it is deferred, because closing a
     *     session would end the claims in it
     */
    void close(Runnable dispose) {
        List<CompletableFuture<Void>> all = new ArrayList<>();
        List<CompletableFuture<Void>> awaited = new ArrayList<>();
        context.lock();
        try {
            if (context.isClosed()) {
                return;
            }
            context.markClosed();
            List<Waiter> ended = waiters.close();
            context.alarms().clear();
            adoption.close();
            for (Hold hold : holds.close()) {
                all.add(releaseWhenStopped(hold, awaited));
            }
            if (!allOf(all).isDone()) {
                // Closing the backend would end their calls, but it is deferred, and may be waiting for one of these
                // threads.
                ended.forEach(Waiter::abortCall);
            }
            // A body's release that is in flight needs the backend too.
            bodies.forEach((hold, body) -> {
                if (hold.state() == Hold.State.RELEASED && !isCaller(body)) {
                    awaited.add(body.returned());
                }
            });
        } finally {
            context.unlock();
        }
        Workers.CallerExecutor here = context.workers().here();
        here.awaitUninterruptibly(within(context.callTimeout(), allOf(awaited)));
        CompletableFuture<Void> stopped = allOf(all);
        boolean stillWorking = !stopped.isDone();
        here.awaitUninterruptibly(flushReleases());
        if (stillWorking) {
            CompletableFuture<Void> unused = stopped.thenCompose(done -> flushReleases())
                    .thenRunAsync(dispose, context.workers().waiting());
        } else {
            dispose.run();
        }
    }

    private CompletableFuture<Void> releaseWhenStopped(Hold hold, List<CompletableFuture<Void>> awaited) {
        Body body = bodies.get(hold);
        CompletableFuture<Void> notified = hold.lossSignal().delivered();
        CompletableFuture<Void> stopped = allOf(body == null ? List.of(notified) : List.of(notified, body.returned()));
        CompletableFuture<Void> sent = within(hold.end() - context.now(), stopped)
                .thenRun(() -> {
                    context.lock();
                    try {
                        undos.add(hold.claim(), hold.token(), false);
                    } finally {
                        context.unlock();
                    }
                });
        awaited.add(body != null && isCaller(body) ? notified : sent);
        return sent;
    }

    /** A body that closes its own client cannot be waited for. */
    private static boolean isCaller(Body body) {
        return body.thread().equals(Thread.currentThread());
    }

    private CompletableFuture<Void> flushReleases() {
        CompletableFuture<Void> flushed = new CompletableFuture<>();
        context.lock();
        try {
            undos.hurry(flushed);
        } finally {
            context.unlock();
        }
        return flushed;
    }

    /** Completes the future after this time at the latest. */
    private CompletableFuture<Void> within(long nanos, CompletableFuture<Void> future) {
        if (!future.isDone()) {
            context.time().schedule(Duration.ofNanos(Math.max(0, nanos)), () -> future.complete(null));
        }
        return future;
    }

    private static CompletableFuture<Void> allOf(List<CompletableFuture<Void>> futures) {
        return CompletableFuture.allOf(futures.toArray(CompletableFuture<?>[]::new));
    }
}
