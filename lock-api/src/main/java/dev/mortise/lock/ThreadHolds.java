package dev.mortise.lock;

import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The leases that each thread holds through the {@link ThreadLock} views of one client. */
final class ThreadHolds {
    /** A lock's name, and whether it is reentrant, read or write. */
    record Key(String kind, String name) {}

    /** A lease, and how often the thread has entered it. */
    record Entry(Lease lease, int count) {}

    @SuppressWarnings("ThreadLocalUsage") // The state is per client, and is removed with a thread's last lease.
    private final ThreadLocal<@Nullable Map<Key, Entry>> entries = new ThreadLocal<>();

    @Nullable
    Entry get(Key key) {
        Map<Key, Entry> own = entries.get();
        if (own == null) {
            entries.remove();
            return null;
        }
        return own.get(key);
    }

    /** A count of zero removes the entry. */
    void set(Key key, Lease lease, int count) {
        Map<Key, Entry> own = entries.get();
        if (own == null) {
            own = new HashMap<>();
            entries.set(own);
        }
        if (count > 0) {
            own.put(key, new Entry(lease, count));
        } else {
            own.remove(key);
        }
        if (own.isEmpty()) {
            entries.remove();
        }
    }
}
