package dev.mortise.lock.redlock.internal.protocol;

import java.util.LinkedHashMap;
import java.util.Map;

/**
 * This client's owners whose keys may be in another state than the client expects, because requests were unanswered or
 * are still in flight. Keeps only the latest ones. Thread-safe.
 */
final class Leftovers {
    private static final int MOST = 10_000;

    /** Owners with an unanswered request, and whether they have been released. */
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

    /** Whether a key of this owner is known to be garbage. */
    synchronized boolean isReleased(String owner) {
        return inDoubt.getOrDefault(owner, false);
    }

    synchronized void withdraw(String owner, long token) {
        put(withdrawn, owner, token);
    }

    /** A delayed withdrawal can still delete the owner's keys up to this token, so they must never count. */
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
