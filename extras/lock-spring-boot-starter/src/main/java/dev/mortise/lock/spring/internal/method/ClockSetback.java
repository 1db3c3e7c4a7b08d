package dev.mortise.lock.spring.internal.method;

import java.time.InstantSource;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Measures how early the timers of one schedule can fire. A timer counts on the monotonic clock, so it is early by as
 * much as the wall clock was set back after the timer was set. Thread-safe.
 *
 * <p>A setback reduces the wall clock's <em>lead</em> over the monotonic clock. In a <em>round</em>, each timer fires at
 * least once, so no pending timer is older than the previous round, and earlier setbacks are forgotten.
 */
final class ClockSetback {
    private final InstantSource wallClock;
    private final LongSupplier nanoTime;

    private long endOfRound = Long.MIN_VALUE;
    private long greatestLeadMillis;
    private long previousGreatestLeadMillis;

    ClockSetback(InstantSource wallClock, LongSupplier nanoTime) {
        this.wallClock = wallClock;
        this.nanoTime = nanoTime;
        greatestLeadMillis = leadMillis();
        previousGreatestLeadMillis = greatestLeadMillis;
    }

    /** Call when Spring may be setting a timer. */
    synchronized void sample() {
        greatestLeadMillis = Math.max(greatestLeadMillis, leadMillis());
    }

    /** The most that a timer which fires {@code now} can be early. */
    synchronized long millis(long now, CronSchedule schedule) {
        long lead = leadMillis();
        greatestLeadMillis = Math.max(greatestLeadMillis, lead);
        if (now > endOfRound) {
            // A pending timer was set by the clock as it was before a setback, so the round counts from that time.
            endOfRound = schedule.endOfRound(now + greatestLeadMillis - lead);
            previousGreatestLeadMillis = greatestLeadMillis;
            greatestLeadMillis = lead;
        }
        return Math.max(previousGreatestLeadMillis, greatestLeadMillis) - lead;
    }

    private long leadMillis() {
        return wallClock.millis() - TimeUnit.NANOSECONDS.toMillis(nanoTime.getAsLong());
    }
}
