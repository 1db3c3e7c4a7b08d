package dev.mortise.lock.internal.recipe;

import dev.mortise.lock.Lease;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The leases that each thread holds through the reentrant views of one client. */
public final class ThreadHolds {
    /** A lock's name, and whether it is reentrant, read or write. */
    public record Key(String kind, String name) {
        public static Key reentrant(String name) {
            return new Key("reentrant", name);
        }
    }

    /** A lease, how often the thread has entered it, and whether the last unlock releases it. */
    public record Entry(Lease lease, int count, boolean owned) {
        public Entry plus(int entries) {
            return new Entry(lease, Math.addExact(count, entries), owned);
        }
    }

    @SuppressWarnings("ThreadLocalUsage") // The state is per client, and is removed with a thread's last lease.
    private final ThreadLocal<@Nullable Map<Key, Entry>> entries = new ThreadLocal<>();

    public @Nullable Entry get(Key key) {
        Map<Key, Entry> own = entries.get();
        if (own == null) {
            entries.remove();
            return null;
        }
        return own.get(key);
    }

    /** A count of zero removes the entry. */
    public void set(Key key, Entry entry) {
        Map<Key, Entry> own = entries.get();
        if (own == null) {
            own = new HashMap<>();
            entries.set(own);
        }
        if (entry.count() > 0) {
            own.put(key, entry);
        } else {
            own.remove(key);
        }
        if (own.isEmpty()) {
            entries.remove();
        }
    }
}
