package dev.mortise.lock.internal.recipe;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Permits;
import dev.mortise.lock.SharedLock;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.internal.engine.Engine;
import dev.mortise.lock.internal.engine.EngineContext;
import dev.mortise.lock.internal.engine.LeaseOptions;
import dev.mortise.lock.spi.Holder;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * Lets the callers of {@link Permits} or a {@link SharedLock} scan the permits one at a time, so that none starves.
 *
 * <p>The gate is an ordinary lock. On a store whose waiters poll, the client that has just released it would always get
 * it back. So one thread per client competes: it takes the lock {@code #next}, then the gate, and then releases {@code
 * #next}. A caller that stays in the gate, to wait or to write, also holds {@code #wait}. That tells the callers without
 * patience that they are not merely behind one that passes.
 */
public final class Gate {
    /** How often a caller that is out of patience checks whether the gate is closed. */
    private static final long SLICE = TimeUnit.MILLISECONDS.toNanos(100);

    public interface Action<T> {
        Optional<T> run(Passage passage) throws InterruptedException;
    }

    /** One caller's time in the gate. It ends with the action, unless that calls {@link #keep}. */
    public final class Passage {
        private final Lease gate;
        private Optional<Lease> flag = Optional.empty();
        private boolean kept;

        private Passage(Lease gate) {
            this.gate = gate;
        }

        public Lease gate() {
            return gate;
        }

        /** Tells other callers that this one stays. A crashed caller's flag may be in the way, which only slows them. */
        public void announce(Patience patience) throws InterruptedException {
            if (flag.filter(Lease::isHeld).isEmpty()) {
                flag = patience.retrying(() -> engine.acquire(prefix + "#wait", options, false, 0));
            }
        }

        /** Returns a lease that keeps the gate until it is released. */
        public Lease keep() {
            kept = true;
            return engine.derive(gate, List.of(gate), () -> {
                flag.ifPresent(Lease::close);
                return gate.release();
            });
        }

        private void end() {
            if (!kept) {
                flag.ifPresent(Lease::close);
                gate.close();
            }
        }
    }

    private final Engine engine;
    private final EngineContext context;
    private final Inspection inspection;
    private final GateQueues queues;
    private final String prefix;
    private final String name;
    private final LeaseOptions options;

    public Gate(
            Engine engine, Inspection inspection, GateQueues queues, String prefix, String name, LeaseOptions options) {
        this.engine = engine;
        this.context = engine.context();
        this.inspection = inspection;
        this.queues = queues;
        this.prefix = prefix;
        this.name = name;
        this.options = options;
    }

    public Gate with(LeaseOptions other) {
        return new Gate(engine, inspection, queues, prefix, name, other);
    }

    public boolean hasLocalCallers() {
        return !queues.isEmpty(name);
    }

    /** Whether a caller has announced that it stays in the gate. */
    public boolean isClosed() {
        return inspection.hint(prefix + "#wait").isPresent();
    }

    /**
     * Runs the action in the gate. When the patience has ended, the caller still waits for those that only pass, unless
     * one of them has been in the gate for a call timeout.
     */
    public <T> Optional<T> pass(Patience patience, Action<T> action) throws InterruptedException {
        long holder = -1;
        Patience stalled = patience;
        for (long least = 0; ; least = SLICE) {
            GateQueues.Place place = new GateQueues.Place(name, context.now(), patience.left() == Nanos.FOREVER);
            queues.join(place);
            try {
                Optional<Lease> gate = enter(place, patience, least);
                if (gate.isPresent()) {
                    Passage passage = new Passage(gate.get());
                    try {
                        return action.run(passage);
                    } finally {
                        passage.end();
                    }
                }
            } catch (LockStoreException e) {
                if (e.isTransient() && patience.left() == Nanos.FOREVER) {
                    queues.giveUp(name, context.now() - context.outageLimit(), e);
                }
                throw e;
            } finally {
                queues.leave(place);
            }
            if (isClosed()) {
                return Optional.empty();
            }
            long current = inspection.hint(name).map(Holder::token).orElse(0L);
            if (current != holder) {
                holder = current;
                stalled = new Patience(context, context.callTimeout());
            } else if (stalled.isOver()) {
                return Optional.empty();
            }
        }
    }

    private Optional<Lease> enter(GateQueues.Place place, Patience patience, long least) throws InterruptedException {
        if (!place.head().isDone()) {
            context.await(place.head().exceptionally(failure -> null), Math.max(least, patience.left()));
        }
        if (!place.head().isDone()) {
            return Optional.empty();
        }
        EngineContext.result(place.head());
        Optional<Lease> next = engine.acquire(prefix + "#next", options, true, Math.max(least, patience.left()));
        if (next.isEmpty()) {
            return next;
        }
        try (Lease first = next.get()) {
            return engine.acquire(name, options, true, Math.max(least, patience.left()));
        }
    }
}
