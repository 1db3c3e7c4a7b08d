package dev.mortise.lock.internal.engine;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Keeps a waiter that never sent a request from reporting "held" without evidence of a holder. Such a waiter shares the
 * next result of its queue's head. Knows only names that have a queue. Guarded by the engine's mutex.
 */
final class Doubts {
    /** The number of the last waiter that had arrived when a grant or a refusal showed a holder. */
    private final Map<String, Long> lastWitness = new HashMap<>();

    private final Map<String, List<Waiter>> inDoubt = new HashMap<>();

    void holderSeen(String name, long lastWaiter) {
        lastWitness.put(name, lastWaiter);
    }

    boolean sawHolder(Waiter waiter) {
        return waiter.number() <= lastWitness.getOrDefault(waiter.name(), 0L);
    }

    void add(Waiter waiter) {
        inDoubt.computeIfAbsent(waiter.name(), name -> new ArrayList<>()).add(waiter);
    }

    /** Removes and returns the waiters that were added. Some may have ended meanwhile. */
    List<Waiter> settle(String name) {
        List<Waiter> waiters = inDoubt.remove(name);
        return waiters == null ? List.of() : waiters;
    }

    void forget(String name) {
        lastWitness.remove(name);
    }
}
