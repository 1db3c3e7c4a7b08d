package dev.mortise.lock.tck.internal.scenario;

import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.tck.internal.model.Delays;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/**
 * What the scenarios of a run may use.
 *
 * @param holder whether the backend implements {@code holder}, and must keep it current
 * @param alone whether the TCK has the store to itself
 * @param longLeases the usual one first, and then the extreme ones
 * @param timeout the longest wait for what must eventually happen
 */
public record Stage(
        boolean holder, boolean marks, boolean lists, boolean alone, List<Duration> longLeases, Duration timeout) {
    /** The TCK counts in nanoseconds, which overflow after 292 years. */
    private static final Duration LONGEST_TESTED = Duration.ofDays(100 * 365);

    /** The longest lease, and those that overflow an integer of 16 or 32 bits by just a little, in any unit. */
    public static Set<Duration> extremeLeases(Guarantees g) {
        Duration longest = Collections.min(List.of(g.longestLease(), LONGEST_TESTED));
        Set<Duration> leases = new TreeSet<>(List.of(longest));
        for (ChronoUnit unit : List.of(ChronoUnit.NANOS, ChronoUnit.MICROS, ChronoUnit.MILLIS, ChronoUnit.SECONDS)) {
            for (int bits : new int[] {15, 16, 31, 32}) {
                Duration lease = Duration.of(1L << bits, unit).plusMillis(1);
                if (lease.toSeconds() > 1 && lease.compareTo(longest) < 0) {
                    leases.add(Delays.fit(lease, g));
                }
            }
        }
        return leases;
    }
}
