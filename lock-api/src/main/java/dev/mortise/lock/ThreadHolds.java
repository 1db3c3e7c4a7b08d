package dev.mortise.lock;

import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The leases that each thread holds through the {@link ThreadLock} views of one client. */
final class ThreadHolds {
    /** A lease, and how often the thread has entered it. */
    record Entry(Lease lease, int count) {}

    @SuppressWarnings("ThreadLocalUsage") // The state is per client, and is removed with a thread's last lease.
    private final ThreadLocal<@Nullable Map<String, Entry>> entries = new ThreadLocal<>();

    @Nullable
    Entry get(String name) {
        Map<String, Entry> own = entries.get();
        if (own == null) {
            entries.remove();
            return null;
        }
        return own.get(name);
    }

    /** A count of zero removes the entry. */
    void set(Lease lease, int count) {
        Map<String, Entry> own = entries.get();
        if (own == null) {
            own = new HashMap<>();
            entries.set(own);
        }
        if (count > 0) {
            own.put(lease.name(), new Entry(lease, count));
        } else {
            own.remove(lease.name());
        }
        if (own.isEmpty()) {
            entries.remove();
        }
    }
}
