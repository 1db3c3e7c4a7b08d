package dev.mortise.lock.internal.recipe;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockEvent;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.internal.concurrent.DeferredInterrupts;
import dev.mortise.lock.internal.engine.DerivedLease;
import dev.mortise.lock.internal.engine.Engine;
import dev.mortise.lock.internal.engine.EngineContext;
import java.util.Optional;

/** Reports one call of a recipe to the listeners as one acquire, however many locks it tries. Not thread-safe. */
public final class ReportedCall {
    private final Engine engine;
    private final EngineContext context;
    private final String name;
    private final long start;

    public ReportedCall(Engine engine, String name) {
        this.engine = engine;
        this.context = engine.context();
        this.name = name;
        start = context.now();
    }

    /** Reports the lease, the refusal or the failure. */
    public Optional<Lease> acquire(Patience.Requests<Optional<Lease>> steps) throws InterruptedException {
        Optional<Lease> lease = reportingFailure(steps);
        lease.ifPresentOrElse(this::acquired, this::refused);
        return lease;
    }

    public <T> T reportingFailure(Patience.Requests<T> steps) throws InterruptedException {
        try {
            try {
                return steps.send();
            } catch (LockStoreException e) {
                DeferredInterrupts.throwIfCauseOf(e);
                throw e;
            }
        } catch (InterruptedException | RuntimeException e) {
            context.events().waited(name, "", context.now() - start, e);
            throw e;
        }
    }

    public void acquired(Lease lease) {
        long acquiredAt = context.now();
        if (context.api().control(lease) instanceof DerivedLease derived) {
            publish(
                    LockEvent.Kind.ACQUIRED,
                    lease.name(),
                    lease.token(),
                    acquiredAt - start,
                    Nanos.of(lease.remaining()));
            derived.onEnd(kind -> publish(kind, derived.name(), derived.token(), context.now() - acquiredAt, 0));
        } else {
            engine.report(lease, acquiredAt - start);
        }
    }

    public void refused() {
        context.events().waited(name, "", context.now() - start, null);
    }

    private void publish(LockEvent.Kind kind, String lock, long token, long took, long remaining) {
        context.events().publish(kind, lock, "", token, took, remaining, null);
    }
}
