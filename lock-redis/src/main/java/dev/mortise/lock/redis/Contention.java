package dev.mortise.lock.redis;

import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.redis.internal.connection.Waiters;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/** Remembers the names that other clients wait for, so that this client does not starve them. Thread-safe. */
final class Contention {
    /** The head start that other clients get after a release, in nanoseconds: about one round trip. */
    private static final long HEAD_START_NANOS = TimeUnit.MILLISECONDS.toNanos(1);

    /** How long a release's report of other waiters stays valid. */
    private static final long REPORT_LIFETIME_NANOS = TimeUnit.SECONDS.toNanos(3);

    /** The end of the head start, by channel. */
    private final Map<String, Long> headStartUntil = new ConcurrentHashMap<>();

    /** When the last report of other waiters expires, by channel. */
    private final Map<String, Long> othersWaitUntil = new ConcurrentHashMap<>();

    private final Waiters waiters;

    Contention(Waiters waiters) {
        this.waiters = waiters;
    }

    /**
     * If this client has just released the lock while other clients were waiting, pauses until their head start ends,
     * but no longer than the patience. They must first receive the notification, so without the pause this client would
     * nearly always take the lock again.
     */
    void letOthersFirst(StoredLayout keys, Deadline patience) throws InterruptedException {
        Long until = headStartUntil.isEmpty() ? null : headStartUntil.remove(keys.channel());
        if (until != null) {
            patience.pause(until - System.nanoTime());
        }
    }

    /** Records whether other clients are waiting, according to the result of {@code release.lua}. */
    void recordReleaseResult(StoredLayout keys, long ended) {
        boolean others = ended < 0 || (ended > 1 && ended - 1 > (waiters.isSubscribed(keys.channel()) ? 1 : 0));
        if (others) {
            long now = System.nanoTime();
            if (ended > 0) {
                if (headStartUntil.size() > 64) {
                    headStartUntil.values().removeIf(until -> until - now < 0);
                }
                headStartUntil.put(keys.channel(), now + HEAD_START_NANOS);
            }
            if (othersWaitUntil.size() > 64) {
                othersWaitUntil.values().removeIf(until -> until - now < 0);
            }
            othersWaitUntil.put(keys.channel(), now + REPORT_LIFETIME_NANOS);
        } else if (!othersWaitUntil.isEmpty()) {
            othersWaitUntil.remove(keys.channel());
        }
    }

    /** Whether a recent release reported waiters in other clients. */
    boolean othersWait(StoredLayout keys) {
        Long until = othersWaitUntil.isEmpty() ? null : othersWaitUntil.get(keys.channel());
        return until != null && until - System.nanoTime() > 0;
    }
}
