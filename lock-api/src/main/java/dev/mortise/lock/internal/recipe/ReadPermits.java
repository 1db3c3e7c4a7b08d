package dev.mortise.lock.internal.recipe;

import dev.mortise.lock.Lease;
import dev.mortise.lock.SharedLock;
import dev.mortise.lock.internal.engine.Engine;
import java.lang.ref.WeakReference;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The permit that the readers of one {@link SharedLock} in one client share, by the lock's name. Thread-safe. */
public final class ReadPermits {
    /** Only the readers refer to it strongly, so that the client releases a permit whose readers are all leaked. */
    private final Map<String, WeakReference<Shared>> permits = new HashMap<>();

    private final Engine engine;

    public ReadPermits(Engine engine) {
        this.engine = engine;
    }

    private static final class Shared {
        final Lease permit;
        int readers;

        Shared(Lease permit) {
            this.permit = permit;
        }
    }

    /** Returns a reader's lease with the gate's name and token, if this client has a permit. */
    public synchronized Optional<Lease> join(Lease gate) {
        return Optional.ofNullable(permits.get(gate.name()))
                .map(WeakReference::get)
                .filter(shared -> shared.permit.isHeld())
                .map(shared -> addReader(gate, shared));
    }

    /** As {@link #join}, for a permit that was just acquired. */
    public synchronized Lease open(Lease gate, Lease permit) {
        Shared shared = new Shared(permit);
        permits.put(gate.name(), new WeakReference<>(shared));
        return addReader(gate, shared);
    }

    private Lease addReader(Lease gate, Shared shared) {
        shared.readers++;
        String name = gate.name();
        return engine.derive(
                gate, List.of(shared.permit), () -> !removeReader(name, shared) || shared.permit.release());
    }

    /** Returns whether it was the last. */
    private synchronized boolean removeReader(String name, Shared shared) {
        if (--shared.readers > 0) {
            return false;
        }
        permits.computeIfPresent(name, (unused, current) -> current.refersTo(shared) ? null : current);
        return true;
    }
}
