package dev.mortise.lock.tck.internal.scenario;

import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.internal.model.Clock;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import dev.mortise.lock.tck.internal.model.History;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * A period in which the store blocks the requests for one name. The TCK ends it, so that its end is exact and outlasts
 * the allowance for lag. Thread-safe.
 */
final class HoldUp {
    private final String name;
    private final AutoCloseable held;
    private final Clock clock;
    private final History history;
    private final long from;
    private boolean ended;
    private @Nullable Exception thrown;

    private HoldUp(String name, AutoCloseable held, Clock clock, History history) {
        this.name = name;
        this.held = held;
        this.clock = clock;
        this.history = history;
        from = clock.now();
    }

    /** Returns null if the store cannot block requests. */
    static @Nullable HoldUp begin(Faults faults, String name, Clock clock, History history) {
        try {
            return faults.holdUp(name)
                    .map(held -> new HoldUp(name, held, clock, history))
                    .orElse(null);
        } catch (Exception e) {
            throw new IllegalStateException("Faults.holdUp threw", e);
        }
    }

    /** Ends the hold-up when the clock reaches this time, which may still grow. */
    synchronized void endAt(LongSupplier time) {
        long until = time.getAsLong();
        if (clock.now() < until && !ended) {
            clock.at(until, () -> endAt(time));
        } else {
            unblock();
        }
    }

    synchronized void end() {
        unblock();
        if (thrown != null) {
            throw new IllegalStateException("closing the result of Faults.holdUp threw", thrown);
        }
    }

    private void unblock() {
        if (ended) {
            return;
        }
        ended = true;
        // Read the clock before unblocking, so that no blocked request can have executed by then.
        long until = clock.now();
        try {
            held.close();
        } catch (Exception e) {
            thrown = e;
        }
        history.add(Event.of(-1, -1, name, Op.HOLD_UP, Outcome.DONE, from, until));
    }
}
