package dev.mortise.lock.internal.call;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Holder;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.function.IntFunction;

/**
 * A listing for operators: locks that a process holds or held, then reservations, then finished events.
 *
 * @param truncated whether the store has more entries
 * @param mayOmitHeld whether a held lock may be missing, although reservations or events are shown
 */
public record Overview(List<Map.Entry<String, Holder>> locks, boolean truncated, boolean mayOmitHeld) {
    /** A store cannot filter by state, so this many entries are read to find the held locks. */
    public static final int MOST_READ = 100_000;

    /** The listing returns at most the given number of holders, sorted by name. */
    public static Overview of(IntFunction<Map<String, Holder>> listing, int limit) {
        Map<String, Holder> found = listing.apply(limit + 1);
        boolean whole = found.size() <= limit;
        if (!whole && limit < MOST_READ && found.values().stream().anyMatch(holder -> rank(holder) > 0)) {
            try {
                found = listing.apply(MOST_READ + 1);
                whole = found.size() <= MOST_READ;
            } catch (LockStoreException e) {
                // The first listing is still of use, and the result says what it may omit.
            }
        }
        List<Map.Entry<String, Holder>> locks = found.entrySet().stream()
                .sorted(Comparator.comparingInt(lock -> rank(lock.getValue())))
                .limit(limit)
                .toList();
        return new Overview(
                locks, found.size() > limit, !whole && locks.stream().anyMatch(lock -> rank(lock.getValue()) > 0));
    }

    private static int rank(Holder holder) {
        return switch (holder.state()) {
            case HELD, BROKEN, QUARANTINED -> 0;
            case RESERVED -> 1;
            case DONE -> 2;
        };
    }
}
