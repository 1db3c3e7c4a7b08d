package dev.mortise.lock.tck.internal.rules;

import static dev.mortise.lock.tck.internal.rules.Trial.acquire;
import static dev.mortise.lock.tck.internal.rules.Trial.await;
import static dev.mortise.lock.tck.internal.rules.Trial.overdue;
import static dev.mortise.lock.tck.internal.rules.Trial.require;
import static dev.mortise.lock.tck.internal.rules.Trial.start;
import static dev.mortise.lock.tck.internal.rules.Trial.tryAcquire;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.internal.model.Delays;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Tests the extremes that the SPI and a backend's declaration allow: rules 2.7, 3.11 and 4.8. */
final class LimitTrials {
    /** The kit counts in nanoseconds, which overflow after 292 years. */
    private static final Duration LONGEST_TESTED = Duration.ofDays(100 * 365);

    private LimitTrials() {}

    static void owners(Trial trial) throws Exception {
        LockBackend one = trial.connect();
        LockBackend other = trial.connect();
        String all =
                IntStream.rangeClosed('!', '~').mapToObj(Character::toString).collect(Collectors.joining());
        int unique = 8;
        String padding = "x".repeat(Claim.LONGEST_OWNER - unique - 1);
        String[][] pairs = {
            {padding + "a", padding + "b"},
            {all + "a", all + "b"},
            {"a", "A"},
            {"ab", "a"},
            {"a", "ab"},
            {"a:1", "a"},
            {"a/1", "a"},
            {"a|1", "a"},
            {"a,1", "a"},
            {"ab", "a%"},
            {"ab", "a_"},
            {"ab", "a*"},
            {"Aa", "BB"}
        };
        for (String[] pair : pairs) {
            String name = trial.newName();
            String start = UUID.randomUUID().toString().substring(0, unique);
            Claim holder = Claim.of(name, start + pair[0], trial.longLease());
            Claim rival = Claim.of(name, start + pair[1], trial.longLease());
            String both = "with the owners " + Names.show(holder.owner()) + " and " + Names.show(rival.owner()) + ", ";
            try {
                Grant held = acquire(one, holder);
                require(other.acquire(rival, Duration.ZERO).grant().isEmpty(), both + "both got the lock");
                Grant forged = rival.granted(held.lease(), held.token(), held.since());
                require(other.renew(List.of(forged)).live().isEmpty(), both + "the second renewed the first's claim");
                require(!other.release(rival), both + "the second released the first's claim");
                require(one.renew(List.of(held)).ended().isEmpty(), both + "the first could not renew its claim");
                require(one.release(holder), both + "the first could not release its claim");
            } catch (RuntimeException e) {
                throw new AssertionError(both + "a call threw " + e, e);
            }
        }
    }

    static void leases(Trial trial) throws Exception {
        LockBackend one = trial.connect();
        LockBackend other = trial.connect();
        Guarantees g = trial.guarantees();
        List<Grant> grants = new ArrayList<>();
        try {
            for (Duration lease : longLeases(g)) {
                grants.add(acquire(one, trial.newName(), lease));
            }
            requireKept(trial, other, grants, "acquire");
            for (int i = 0; i < grants.size(); i++) {
                Grant grant = grants.get(i);
                grants.set(
                        i, one.renew(List.of(grant)).live().stream().findFirst().orElse(grant));
            }
            requireKept(trial, other, grants, "renewal");
            if (g.outlivesClient()) {
                grants.replaceAll(grant -> one.adopt(
                                grant, Trial.claim(grant.name(), grant.claim().lease()))
                        .orElse(grant));
                requireKept(trial, other, grants, "adopt");
            }
            for (Grant grant : grants) {
                require(
                        one.release(grant.claim()) || overdue(grant),
                        "a claim with a lease of " + grant.claim().lease() + " was gone before its release");
            }
        } catch (RuntimeException e) {
            throw new AssertionError("with leases of up to " + g.longestLease() + ", a call threw " + e, e);
        }
        // The scenarios use the shortest lease only if it is at least as long as the kit's own.
        if (g.shortestLease().compareTo(trial.settings().delays().shortLease()) < 0) {
            expiresWithShortestLease(trial, one, other);
        }
    }

    /** The longest lease, and those that overflow an integer of 16 or 32 bits by just a little, in any unit. */
    private static Set<Duration> longLeases(Guarantees g) {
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

    private static void requireKept(Trial trial, LockBackend rival, List<Grant> grants, String after)
            throws InterruptedException {
        // A lease that wrapped around lasts for about one unit.
        TimeUnit.NANOSECONDS.sleep(Collections.min(List.of(trial.guarantees().granularity(), trial.seconds(1)))
                .plus(trial.seconds(0.05))
                .toNanos());
        for (Grant grant : grants) {
            require(
                    tryAcquire(rival, grant.name(), trial.longLease()).isEmpty() || overdue(grant),
                    "another client got a lock right after its " + after + " with a lease of "
                            + grant.claim().lease());
        }
    }

    private static void expiresWithShortestLease(Trial trial, LockBackend one, LockBackend other)
            throws InterruptedException {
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
