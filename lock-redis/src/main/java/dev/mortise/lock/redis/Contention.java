package dev.mortise.lock.redis;

import dev.mortise.lock.internal.Deadline;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/** Remembers the names that other clients wait for, so that this client does not starve them. Thread-safe. */
final class Contention {
    /** For so long a client that released a name for which others wait lets them go first: the way of a message and back. */
    private static final long HEAD_START = TimeUnit.MILLISECONDS.toNanos(1);

    /** For so long it is believed that others wait for what they waited for. A release asks anew. */
    private static final long LATELY = TimeUnit.SECONDS.toNanos(3);

    /** Until when others go first, by channel. Few, and forgotten. */
    private final Map<String, Long> othersFirst = new ConcurrentHashMap<>();

    /** Until when it is believed that others wait for what they waited for at the last release. Few, and forgotten. */
    private final Map<String, Long> othersLately = new ConcurrentHashMap<>();

    private final Subscriber hints;

    Contention(Subscriber hints) {
        this.hints = hints;
    }

    /**
     * This client hears of its own release before anybody else does, and would get the lock again and again while the others
     * are still on their way. Without patience nobody waits.
     */
    void letOthersFirst(StoredLayout keys, Deadline patience) throws InterruptedException {
        Long until = othersFirst.isEmpty() ? null : othersFirst.remove(keys.channel());
        if (until != null) {
            patience.pause(until - System.nanoTime());
        }
    }

    /**
     * @param ended what a release said
     */
    void noteWhoWaits(StoredLayout keys, long ended) {
        boolean others = ended < 0 || (ended > 1 && ended - 1 > (hints.hears(keys.channel()) ? 1 : 0));
        if (others) {
            long now = System.nanoTime();
            if (ended > 0) {
                if (othersFirst.size() > 64) {
                    othersFirst.values().removeIf(until -> until - now < 0);
                }
                othersFirst.put(keys.channel(), now + HEAD_START);
            }
            if (othersLately.size() > 64) {
                othersLately.values().removeIf(until -> until - now < 0);
            }
            othersLately.put(keys.channel(), now + LATELY);
        } else if (!othersLately.isEmpty()) {
            othersLately.remove(keys.channel());
        }
    }

    /** Whether other clients waited for it lately, as far as this one was told by its own releases. */
    boolean othersWait(StoredLayout keys) {
        Long until = othersLately.isEmpty() ? null : othersLately.get(keys.channel());
        return until != null && until - System.nanoTime() > 0;
    }

    boolean letsOthersFirst(StoredLayout keys) {
        return othersFirst.containsKey(keys.channel());
    }
}
