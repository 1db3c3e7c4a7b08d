package dev.mortise.lock;

import com.google.errorprone.annotations.CheckReturnValue;
import dev.mortise.lock.internal.Backoff;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.spi.Claim;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * A limit of {@code n} holders at a time. Immutable and thread-safe.
 *
 * <p>A permit is an ordinary {@link Lease} of one of the locks {@code NAME#permit-0} to {@code NAME#permit-(n-1)}. Each
 * has its own sequence of tokens, so fence by {@link Lease#name()}. If clients disagree on {@code n}, the largest
 * applies.
 *
 * <p>Waiters poll, at least every 250 ms, and those of different clients are served in no particular order. Interrupts
 * and errors are those of {@link DistributedLock}.
 */
@CheckReturnValue
public final class Permits {
    private static final int MOST = 32;
    private static final long FIRST_DELAY = TimeUnit.MILLISECONDS.toNanos(5);
    private static final long LONGEST_DELAY = TimeUnit.MILLISECONDS.toNanos(250);

    private final Engine engine;
    private final EngineContext context;
    private final PermitQueues queues;
    private final String name;
    private final int count;
    private final LeaseOptions options;

    Permits(Engine engine, PermitQueues queues, String name, int count, LeaseOptions options) {
        if (count < 1 || count > MOST) {
            throw new IllegalArgumentException("the number of permits must be 1 to " + MOST + ", not " + count
                    + "; for more, divide the work among several names");
        }
        this.engine = engine;
        this.context = engine.context();
        this.queues = queues;
        this.name = Claim.requireName(name);
        this.count = count;
        this.options = options;
        Claim.requireName(permit(name, count - 1));
    }

    private static String permit(String name, int index) {
        return name + "#permit-" + index;
    }

    /** Returns these permits with another lease length; see {@link DistributedLock#withLease}. */
    public Permits withLease(Duration lease) {
        return new Permits(
                engine, queues, name, count, new LeaseOptions(context.requireLease(lease), options.holdAtMost()));
    }

    /** Tries each permit once, and returns empty if all are held. */
    public Optional<Lease> tryAcquire() throws InterruptedException {
        int first = context.randomIndex(count);
        for (int i = 0; i < count; i++) {
            Optional<Lease> lease = engine.acquire(permit(name, (first + i) % count), options, false, 0);
            if (lease.isPresent()) {
                return lease;
            }
        }
        return Optional.empty();
    }

    /** Waits for at most {@code patience} and one more scan, and returns empty if all permits were still held. */
    public Optional<Lease> tryAcquire(Duration patience) throws InterruptedException {
        return acquire(LeaseOptions.patience(patience));
    }

    /** Waits until a permit is free, unless the store stays unavailable for the outage limit. */
    public Lease acquire() throws InterruptedException {
        return acquire(Nanos.FOREVER).orElseThrow();
    }

    /** As {@link DistributedLock#run}, with one permit. */
    public <E extends Exception> void run(LockBody<E> body) throws E, InterruptedException {
        Objects.requireNonNull(body, "body");
        boolean unused = engine.runIfPresent(Optional.of(acquire()), body);
    }

    /** As {@link #run}, but returns false if no permit was acquired within {@code patience}. */
    public <E extends Exception> boolean tryRun(Duration patience, LockBody<E> body) throws E, InterruptedException {
        Objects.requireNonNull(body, "body");
        return engine.runIfPresent(tryAcquire(patience), body);
    }

    private Optional<Lease> acquire(long patience) throws InterruptedException {
        long start = context.now();
        PermitQueues.Queue queue = queues.join(name);
        try {
            if (!queue.awaitHead(patience)) {
                // Only the store can tell whether the permits are held or it is unavailable.
                return tryAcquire();
            }
            try {
                return poll(queue, start, patience);
            } finally {
                queue.leaveHead();
            }
        } finally {
            queues.leave(name);
        }
    }

    /** Never waits for one permit, because another may become free first. */
    private Optional<Lease> poll(PermitQueues.Queue queue, long start, long patience) throws InterruptedException {
        long end = start + patience;
        Backoff backoff = new Backoff(FIRST_DELAY, LONGEST_DELAY);
        while (true) {
            try {
                Optional<Lease> lease = tryAcquire();
                queue.responded();
                if (lease.isPresent() || Nanos.reached(context.now(), end)) {
                    return lease;
                }
            } catch (LockStoreException e) {
                long now = context.now();
                long giveUp =
                        patience == Nanos.FOREVER ? Nanos.later(queue.failed(now), start) + context.outageLimit() : end;
                if (!e.isTransient() || context.outageLimit() == 0 || Nanos.reached(now, giveUp)) {
                    throw e;
                }
            }
            context.pause(backoff, end);
        }
    }

    @Override
    public String toString() {
        return count + " permits of '" + Claim.printable(name) + "' in " + engine.store();
    }
}
