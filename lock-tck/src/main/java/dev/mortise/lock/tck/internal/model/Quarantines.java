package dev.mortise.lock.tck.internal.model;

import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.model.Event.Outcome;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;

/** Decides which refusals {@link dev.mortise.lock.spi.Guarantees#quarantines()} excuses. */
final class Quarantines {

    /** The events that can keep a client from ending its own claim. */
    private static final Set<Op> DISTURBANCES = EnumSet.of(Op.HOLD_UP, Op.FAULT, Op.STOP, Op.KILL);

    private Quarantines() {}

    /**
     * Whether a disturbed claim may still have been in quarantine at the refusal.
     *
     * @param events the history, ordered by start time
     * @param from when the claim was requested
     * @param until the claim's latest end, without a quarantine
     * @param length the longest quarantine
     */
    static boolean excuse(List<Event> events, Event refusal, long from, long until, long length) {
        List<Event> disturbances = events.stream()
                .filter(e -> DISTURBANCES.contains(e.op()) && e.returned() >= from && e.invoked() <= refusal.returned())
                .toList();
        if (disturbances.stream().noneMatch(e -> e.invoked() <= until)) {
            return false;
        }
        long undisturbedFrom = disturbances.stream().mapToLong(Event::returned).reduce(until, Math::max);
        Event finder = events.stream()
                .filter(e -> e.op() == Op.ACQUIRE
                        && e.outcome() != Outcome.UNKNOWN
                        && e.name().equals(refusal.name())
                        && e.invoked() > undisturbedFrom)
                .findFirst()
                .orElse(refusal);
        return refusal.invoked() <= finder.returned() + (finder.outcome() == Outcome.DONE ? 0 : length);
    }
}
