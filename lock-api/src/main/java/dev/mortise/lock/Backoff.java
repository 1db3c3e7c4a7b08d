package dev.mortise.lock;

import dev.mortise.lock.internal.Nanos;
import java.util.concurrent.CompletableFuture;

/** Jittered delays that double up to a limit. For one thread at a time, which does not hold the engine's mutex. */
final class Backoff {
    private final EngineContext context;
    private final long longest;
    private long delay;

    Backoff(EngineContext context, long first, long longest) {
        this.context = context;
        this.longest = longest;
        delay = Math.min(first, longest);
    }

    long next() {
        context.lock();
        try {
            return context.jitter(delay);
        } finally {
            context.unlock();
            delay = Math.min(2 * delay, longest);
        }
    }

    /** Sleeps for the next delay, but not past {@code end}. */
    void pause(long end) throws InterruptedException {
        long now = context.now();
        context.await(new CompletableFuture<>(), Nanos.earlier(now + next(), end) - now);
    }
}
