package dev.mortise.lock.tck.internal.rules;

import static dev.mortise.lock.tck.internal.rules.Trial.await;
import static dev.mortise.lock.tck.internal.rules.Trial.require;
import static dev.mortise.lock.tck.internal.rules.Trial.start;
import static dev.mortise.lock.tck.internal.rules.Trial.tryAcquire;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.internal.model.Delays;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Future;

/** Tests the extremes that the SPI and a backend's declaration allow: rules 3.11 and 4.8. */
final class LimitTrials {
    private LimitTrials() {}

    /** The scenarios use the shortest lease only if it is at least as long as the kit's own. */
    static void shortestLease(Trial trial) throws InterruptedException {
        if (trial.guarantees()
                        .shortestLease()
                        .compareTo(trial.settings().delays().shortLease())
                >= 0) {
            return;
        }
        LockBackend one = trial.connect();
        LockBackend other = trial.connect();
        Duration lease = Delays.fit(trial.guarantees().shortestLease(), trial.guarantees());
        String name = trial.newName();
        try {
            tryAcquire(one, name, lease);
        } catch (LockStoreException e) {
            // The call may take longer than such a lease. Its claim must still expire.
        }
        long latest = trial.latestEnd(lease) + trial.seconds(10).toNanos();
        other.release(trial.acquireBy(latest, other, name, "a claim with a lease of " + lease + " did not expire")
                .claim());
    }

    static void patience(Trial trial) throws Exception {
        LockBackend one = trial.connect();
        LockBackend other = trial.connect();
        for (Duration patience : List.of(
                Duration.ofNanos(1),
                Duration.ofNanos(999_000),
                Duration.ofMillis(1),
                Duration.ofMillis(1L << 31),
                Duration.ofNanos(Long.MAX_VALUE))) {
            Claim held = trial.claim(trial.newName());
            Claim waiting = trial.claim(held.name());
            String what = "an acquire with a patience of " + patience;
            try {
                Attempt free = await(start(() -> one.acquire(held, patience)), trial.seconds(10), what);
                require(free.grant().isPresent(), what + " did not get a free lock");
                Future<Attempt> wait = start(() -> other.acquire(waiting, patience));
                if (patience.toDays() > 0) {
                    trial.pause(0.05);
                    one.release(held);
                }
                await(wait, trial.seconds(10), what);
            } finally {
                one.release(held);
                other.release(waiting);
            }
        }
    }
}
