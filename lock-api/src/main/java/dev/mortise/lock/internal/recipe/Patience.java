package dev.mortise.lock.internal.recipe;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.internal.call.LateGrant;
import dev.mortise.lock.internal.concurrent.Backoff;
import dev.mortise.lock.internal.engine.EngineContext;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/** The time for which one call of a recipe polls the store and retries its transient failures. Not thread-safe. */
public final class Patience {
    private static final long FIRST_DELAY_NANOS = TimeUnit.MILLISECONDS.toNanos(5);
    private static final long LONGEST_DELAY_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

    /** Requests that may be repeated. */
    public interface Requests<T> {
        T send() throws InterruptedException;
    }

    private final EngineContext context;
    private final long end;
    private final boolean unlimited;
    private final Backoff backoff = new Backoff(FIRST_DELAY_NANOS, LONGEST_DELAY_NANOS);
    private final BooleanSupplier retriesPermanent;
    private boolean failed;

    public Patience(EngineContext context, long nanos) {
        this(context, nanos, () -> false);
    }

    private Patience(EngineContext context, long nanos, BooleanSupplier retriesPermanent) {
        this.context = context;
        this.retriesPermanent = retriesPermanent;
        end = context.now() + nanos;
        unlimited = nanos >= Nanos.FOREVER;
    }

    /** For a step whose failure would waste finished work. It outlasts a request that times out. */
    static Patience ofCleanup(EngineContext context) {
        return new Patience(context, 3 * context.callTimeout());
    }

    /** In nanoseconds; {@link Nanos#FOREVER} if there is no limit. */
    public long left() {
        return unlimited ? Nanos.FOREVER : Math.max(0, end - context.now());
    }

    public boolean isOver() {
        return left() == 0;
    }

    /** Returns a patience that ends this much later. */
    Patience plus(long nanos) {
        return new Patience(context, unlimited ? Nanos.FOREVER : end + nanos - context.now());
    }

    /**
     * Returns this patience for the record of finished work. It also retries a permanent failure, because a store can
     * report a passing fault as one, and the work would then run again. A closing client does not wait for that.
     */
    public Patience forRecord(BooleanSupplier isClosing) {
        return new Patience(context, left(), () -> !isClosing.getAsBoolean());
    }

    boolean mayRetry(LockStoreException failure) {
        boolean mayPass = failure.isTransient() || retriesPermanent.getAsBoolean();
        return (LateGrant.caused(failure) || (mayPass && context.outageLimit() > 0)) && !isOver();
    }

    /** Whether a request was retried. */
    public boolean hasFailed() {
        return failed;
    }

    /** Sleeps before the next poll, but not past the end. */
    public void pause() throws InterruptedException {
        context.pause(backoff, end);
    }

    /** Retries transient failures until the patience ends or, if it has no limit, for the outage limit. */
    public <T> T retrying(Requests<T> requests) throws InterruptedException {
        OptionalLong giveUp = unlimited ? OptionalLong.empty() : OptionalLong.of(end);
        while (true) {
            try {
                return requests.send();
            } catch (LockStoreException e) {
                if (!mayRetry(e)) {
                    throw e;
                }
                if (!LateGrant.caused(e)) {
                    giveUp = OptionalLong.of(giveUp.orElse(context.now() + context.outageLimit()));
                    if (Nanos.reached(context.now(), giveUp.getAsLong())) {
                        throw e;
                    }
                }
                failed = true;
                pause();
            }
        }
    }

    /** As {@link #retrying}, but continues through an interrupt and restores the flag afterwards. */
    public <T> T retryingUninterruptibly(Requests<T> requests) {
        boolean interrupted = Thread.interrupted();
        try {
            while (true) {
                try {
                    return retrying(requests);
                } catch (InterruptedException e) {
                    interrupted = true;
                }
            }
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
