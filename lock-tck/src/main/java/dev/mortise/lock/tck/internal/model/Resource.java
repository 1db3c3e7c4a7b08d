package dev.mortise.lock.tck.internal.model;

import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * A correctly fenced resource. Every read and write carries a token, and a token smaller than the largest seen is
 * rejected. Not thread-safe.
 */
public class Resource {
    /** The number of the last write. */
    private long version;

    private long largest;
    private final Map<Integer, Long> read = new HashMap<>();

    public boolean admits(long token, boolean write) {
        return token >= largest;
    }

    public boolean fencesReads() {
        return true;
    }

    /** Reads under the event's lease. Returns an event with the version read, or the given event if it was rejected. */
    public Event read(Event event) {
        if (!admits(event.token(), false)) {
            return event;
        }
        if (fencesReads()) {
            largest = Math.max(largest, event.token());
        }
        read.put(event.attempt(), version);
        return done(event).value(version);
    }

    /** Writes an update based on the same lease's last read. Returns null if that lease has not read. */
    public @Nullable Event write(Event event) {
        Long base = read.get(event.attempt());
        if (base == null) {
            return null;
        }
        if (!admits(event.token(), true)) {
            return event;
        }
        largest = Math.max(largest, event.token());
        read.put(event.attempt(), ++version);
        return done(event).granted(event.token(), base, 0).value(version);
    }

    private static Event done(Event e) {
        return Event.of(e.client(), e.attempt(), e.name(), e.op(), Event.Outcome.DONE, e.invoked(), e.returned())
                .granted(e.token(), e.since(), e.leaseNanos());
    }
}
