package dev.mortise.lock.internal.engine;

import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;

/**
 * Keeps a waiter that never sent a request from reporting "held" without evidence of a holder. Such a waiter shares the
 * next result of its queue's head. Knows only names that have a queue. Guarded by the engine's mutex.
 */
final class Doubts {
    /** The number of the last waiter that had arrived when a grant or a refusal showed a holder. */
    private final Map<String, Long> lastWitness = new HashMap<>();

    private final Map<String, Set<Waiter>> inDoubt = new HashMap<>();

    void holderSeen(String name, long lastWaiterNumber) {
        lastWitness.put(name, lastWaiterNumber);
    }

    boolean sawHolder(Waiter waiter) {
        return waiter.number() <= lastWitness.getOrDefault(waiter.name(), 0L);
    }

    void add(Waiter waiter) {
        inDoubt.computeIfAbsent(waiter.name(), name -> new LinkedHashSet<>()).add(waiter);
    }

    void remove(Waiter waiter) {
        Set<Waiter> waiters = inDoubt.get(waiter.name());
        if (waiters != null && waiters.remove(waiter) && waiters.isEmpty()) {
            inDoubt.remove(waiter.name());
        }
    }

    /** Removes and returns the waiters in doubt. */
    Set<Waiter> settle(String name) {
        Set<Waiter> waiters = inDoubt.remove(name);
        return waiters == null ? Set.of() : waiters;
    }

    void forget(String name) {
        lastWitness.remove(name);
    }
}
