package dev.mortise.lock.jdbc.internal.sql;

import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Consistency;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.StoreEvent;
import java.time.Duration;

/** The guarantees of a lock that is stored in a row, and the lease lengths that they allow. */
public final class RowGuarantees {
    private RowGuarantees() {}

    /** What the strategy promises on every database, beside these events that exclusion survives. */
    public static Guarantees of(StoreEvent... exclusionSurvives) {
        return of(Duration.ofDays(365), exclusionSurvives);
    }

    /** The row decides in both strategies, so they differ only in the longest lease. */
    static Guarantees of(Duration longestLease, StoreEvent... exclusionSurvives) {
        return Guarantees.builder(Consistency.DATABASE)
                // Never a clock step (a lease ends by the wall clock), nor the loss of the table.
                .exclusionSurvives(exclusionSurvives)
                // A new token is larger than the row's and not below the clock's microseconds: it takes the loss of the
                // row, and a clock set back by more than that row's age, to see a token again.
                .tokensSurvive(
                        StoreEvent.RELEASE_AND_EXPIRY,
                        StoreEvent.CLIENT_CRASH,
                        StoreEvent.CONNECTION_LOSS,
                        StoreEvent.STORE_RESTART,
                        StoreEvent.RESTART_WITHOUT_DATA,
                        StoreEvent.STORE_CLOCK_STEP)
                .leases(Duration.ofMillis(100), longestLease, Duration.ofMillis(1))
                // The row ends at the very millisecond. What is added is the way from the arrival of a request to the
                // reading of the clock inside its statement: microseconds, and a pause of the machine.
                .freedWithin(lease -> lease.plusMillis(50).compareTo(Duration.ofMillis(150)) < 0
                        ? Duration.ofMillis(150)
                        : lease.plusMillis(50))
                .fair(false)
                .outlivesClient(true)
                .marks(true)
                .lists(true)
                .build();
    }

    /** The claim's lease in whole milliseconds, rounded up and raised to the shortest. */
    public static long leaseMillis(Guarantees g, Claim claim) {
        if (claim.lease().compareTo(g.longestLease()) > 0) {
            throw new IllegalArgumentException("lease must be at most " + g.longestLease() + ": " + claim.lease());
        }
        long millis = claim.lease().plusNanos(999_999).toMillis();
        return Math.max(millis, g.shortestLease().toMillis());
    }
}
