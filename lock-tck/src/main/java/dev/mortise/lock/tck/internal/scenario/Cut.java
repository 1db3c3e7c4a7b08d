package dev.mortise.lock.tck.internal.scenario;

import dev.mortise.lock.internal.concurrent.Threads;
import java.util.Collection;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** A step {@code cut} or {@code stall}, as the proxies see it. Each proxy counts the chunks from its clients. Thread-safe. */
public final class Cut {
    private record Armed(Cut cut, AtomicInteger requests) {}

    /** By proxy, so that the proxy's public API needs no method for this. */
    private static final Map<Object, Armed> ARMED = new ConcurrentHashMap<>();

    /** Whether the request was sent. */
    private final CompletableFuture<Boolean> hit = new CompletableFuture<>();

    private final CompletableFuture<Boolean> returned = new CompletableFuture<>();
    private final CompletableFuture<Boolean> ended = new CompletableFuture<>();
    private final CompletableFuture<Void> settled;
    private final Step step;

    /** The rival acts during a delay, and learns when the delayed call has returned. Requests need {@code transit} to execute. */
    Cut(Step step, Collection<?> proxies, long transit, Consumer<CompletableFuture<Boolean>> rival) {
        this.step = step;
        settled = hit.thenAcceptAsync(
                sent -> {
                    if (sent && step.kind() == Step.Kind.STALL) {
                        // The other servers get the same request a little later.
                        LockSupport.parkNanos(transit);
                        disarm();
                        try {
                            rival.accept(returned);
                        } finally {
                            ended.complete(true);
                        }
                        LockSupport.parkNanos(transit);
                    }
                },
                task -> Threads.start("lock-tck-rival", task));
        proxies.forEach(proxy -> ARMED.put(proxy, new Armed(this, new AtomicInteger())));
    }

    /** Counts a request, and holds it if it is to be delayed. Returns the cut that applies to it. */
    public static @Nullable Cut onRequest(Object proxy) {
        Armed armed = ARMED.get(proxy);
        if (armed == null || armed.requests.incrementAndGet() != Math.abs(armed.cut.step.amount())) {
            return null;
        }
        armed.cut.hit.complete(true);
        if (armed.cut.step.kind() == Step.Kind.STALL && armed.cut.step.amount() > 0) {
            armed.cut.ended.join();
        }
        return armed.cut;
    }

    /** Holds the response if it is to be delayed, and returns whether it is delivered. */
    public boolean passesResponse() {
        return step.kind() == Step.Kind.STALL ? ended.join() : ended.isDone();
    }

    private void disarm() {
        ARMED.values().removeIf(armed -> armed.cut == this);
    }

    /** Ends the cut after its call has returned, and waits for a delayed request. Returns whether the request was sent. */
    boolean settle() {
        returned.complete(true);
        disarm();
        hit.complete(false);
        settled.join();
        ended.complete(true);
        return hit.join();
    }
}
