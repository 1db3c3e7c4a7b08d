package dev.mortise.lock.redlock.internal.protocol;

import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Tracks this client's owners whose keys may not be in the expected state, because requests got no response or are
 * still in flight. Keeps only the latest owners. Thread-safe.
 */
final class Leftovers {
    private static final int MOST = 10_000;

    /** Owners with a request that got no response, and whether they have been released. */
    private final Map<String, Boolean> inDoubt = new LinkedHashMap<>();

    /** Unreleased owners that have withdrawn proposals, with the largest token withdrawn. */
    private final Map<String, Long> withdrawn = new LinkedHashMap<>();

    synchronized void proposalFailed(String owner) {
        put(inDoubt, owner, inDoubt.getOrDefault(owner, false));
    }

    synchronized void releaseFailed(String owner) {
        put(inDoubt, owner, true);
    }

    synchronized void released(String owner) {
        inDoubt.replace(owner, true);
        withdrawn.remove(owner);
    }

    /** Whether the owner is known to be released, so that any key of it may be deleted. */
    synchronized boolean isReleased(String owner) {
        return inDoubt.getOrDefault(owner, false);
    }

    synchronized void withdraw(String owner, long token) {
        put(withdrawn, owner, token);
    }

    /**
     * Returns the owner's largest withdrawn token, or 0. A delayed withdrawal can still delete its keys up to that
     * token, so they must never count.
     */
    synchronized long withdrawnUpTo(String owner) {
        return withdrawn.getOrDefault(owner, 0L);
    }

    private static <V> void put(Map<String, V> map, String owner, V value) {
        map.put(owner, value);
        if (map.size() > MOST) {
            map.remove(map.keySet().iterator().next());
        }
    }
}
