package dev.mortise.lock.tck.internal.model;

import dev.mortise.lock.spi.Guarantees;
import java.time.Duration;

/**
 * The durations that the TCK uses. {@code -Dmortise.tck.scale=3} makes them three times as long.
 *
 * @param shortLease the lease of scenarios, which wait for it to expire
 * @param longest the timeout for anything that must eventually happen; it detects hangs and does not measure speed
 * @param idle the least time for which rule 5.7 leaves a name idle
 */
public record Delays(Duration shortLease, Duration longest, Duration idle) {
    public static final Delays DEFAULT =
            new Delays(scaled(300), scaled(10_000), Duration.ofSeconds(Long.getLong("mortise.tck.idle", 65)));

    /** Leaves names idle only for as long as the other tests take. */
    public Delays(Duration shortLease, Duration longest) {
        this(shortLease, longest, Duration.ZERO);
    }

    private static Duration scaled(long millis) {
        return Duration.ofMillis((long) (millis * Double.parseDouble(System.getProperty("mortise.tck.scale", "1"))));
    }

    /** The time after which no further generated schedule of client processes starts. */
    public Duration schedules() {
        return longest.multipliedBy(2);
    }

    /** The time budget for shrinking on a real store, shared by all rules of a run. */
    public Duration shrinking() {
        return longest.multipliedBy(3);
    }

    /** The time budget for shrinking the failure of one rule. */
    public Duration shrinking(boolean byProcesses) {
        return longest.multipliedBy(byProcesses ? 10 : 2).dividedBy(5);
    }

    /** A multiple of the short lease, adjusted to the leases that the store supports. */
    public Duration shortLease(Guarantees guarantees, int times) {
        return fit(shortLease.multipliedBy(times), guarantees);
    }

    /** A lease that does not expire during a test. */
    public Duration longLease(Guarantees guarantees) {
        return fit(longest.multipliedBy(3), guarantees);
    }

    public static Duration fit(Duration lease, Guarantees guarantees) {
        Duration fit = lease.compareTo(guarantees.shortestLease()) < 0 ? guarantees.shortestLease() : lease;
        fit = fit.compareTo(guarantees.longestLease()) > 0 ? guarantees.longestLease() : fit;
        long unit = Math.max(1, guarantees.granularity().toNanos());
        return Duration.ofNanos((fit.toNanos() + unit - 1) / unit * unit);
    }
}
