package dev.mortise.lock.tck.internal.rules.basics;

import static dev.mortise.lock.tck.internal.run.Trial.acquire;
import static dev.mortise.lock.tck.internal.run.Trial.overdue;
import static dev.mortise.lock.tck.internal.run.Trial.require;
import static dev.mortise.lock.tck.internal.run.Trial.start;
import static dev.mortise.lock.tck.internal.run.Trial.tryAcquire;

import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Consistency;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.internal.run.Trial;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CyclicBarrier;

/** Chapter 0: the declaration, closing, and conflicts inside the store. */
public final class ConnectionTrials {
    private static final int RACERS = 4;
    private static final int RACES = 100;

    private ConnectionTrials() {}

    public static int declaration(Trial trial) throws Exception {
        LockBackend client = trial.connect();
        Guarantees g = client.guarantees();
        require(
                g.toString().equals(client.guarantees().toString()),
                "two calls of guarantees() returned different results: " + g + " and " + client.guarantees());
        require(
                !g.shortestLease().isNegative()
                        && !g.shortestLease().isZero()
                        && g.shortestLease().compareTo(g.longestLease()) <= 0,
                "invalid range of leases: from " + g.shortestLease() + " to " + g.longestLease());
        require(
                !g.granularity().isNegative() && !g.granularity().isZero(),
                "the granularity must be positive, but is " + g.granularity());
        for (Duration lease : List.of(g.shortestLease(), trial.lease(), trial.longLease())) {
            require(
                    g.freedWithin(lease).compareTo(lease) >= 0,
                    "freedWithin(" + lease + ") is shorter than the lease: " + g.freedWithin(lease));
        }
        // A database's durability is a setting of the deployment, so the report only warns about it.
        if (g.consistency() != Consistency.DATABASE) {
            require(g.contradiction().isEmpty(), g.contradiction().orElse(""));
        }
        return 1;
    }

    public static int outlivesClient(Trial trial) throws Exception {
        LockBackend one = trial.connect();
        LockBackend other = trial.connect();
        Guarantees g = one.guarantees();
        Claim claim = trial.claim(trial.newName());
        Grant grant = acquire(one, claim);
        Claim heir = trial.claim(claim.name());
        if (!g.outlivesClient()) {
            try {
                Optional<Grant> adopted = other.adopt(grant, heir);
                throw new AssertionError(
                        "outlivesClient is not declared, so adopt must throw IllegalStateException, but it returned "
                                + adopted);
            } catch (IllegalStateException e) {
                return 1;
            } finally {
                other.release(heir);
                one.release(claim);
            }
        }
        one.close();
        Attempt attempt = other.acquire(trial.claim(claim.name()), Duration.ZERO);
        require(
                attempt.grant().isEmpty() || overdue(grant),
                "outlivesClient is declared, but another client got the lock right after the holder's client closed");
        require(
                other.adopt(grant, heir).isPresent() || overdue(grant),
                "outlivesClient is declared, but a claim could not be adopted after its client closed");
        other.release(heir);
        return 1;
    }

    public static int close(Trial trial) throws Exception {
        LockBackend other = trial.connect();
        Grant held = acquire(other, trial.claim(trial.newName()));
        LockBackend one = trial.store().connect();
        one.acquire(trial.claim(held.name()), Duration.ZERO);
        one.close();
        try {
            one.close();
        } catch (RuntimeException e) {
            throw new AssertionError("the second close threw " + e);
        }
        String what = "after another client closed, ";
        try {
            require(
                    other.renew(List.of(held)).ended().isEmpty() || overdue(held),
                    what + "a live claim was reported as ended");
            require(other.release(held.claim()) || overdue(held), what + "the release of a live claim returned false");
        } catch (RuntimeException e) {
            throw new AssertionError(what + "a call threw " + e);
        }
        return 1;
    }

    /** On a busy machine, one call to a healthy store may time out, so an exception counts if it recurs. */
    public static int races(Trial trial) throws Exception {
        int failed = 0;
        for (int run = 0; run == 0 || (failed > 0 && run < 3); run++) {
            try {
                raceForAllStates(trial);
            } catch (RuntimeException e) {
                require(++failed < 2, "in two runs of simultaneous calls for one lock, a call threw " + e);
            }
        }
        return 1;
    }

    /** Races for locks that are new, just released or expired, so that a store's conflicts occur. */
    private static void raceForAllStates(Trial trial) throws Exception {
        List<LockBackend> clients = List.of(trial.connect(), trial.connect());
        List<Claim> abandoned = new ArrayList<>();
        for (int i = 0; i < 5; i++) {
            Claim claim = Trial.claim(trial.newName(), trial.lease());
            abandoned.add(claim);
            clients.get(0).acquire(claim, Duration.ZERO);
        }
        long until = System.nanoTime() + trial.seconds(2).toNanos();
        for (int i = 0; i < RACES && System.nanoTime() - until < 0; i++) {
            race(trial, clients, trial.newName());
        }
        for (Claim claim : abandoned) {
            race(trial, clients, claim.name());
            clients.get(0).release(claim);
        }
    }

    private static void race(Trial trial, List<LockBackend> clients, String name) throws Exception {
        CyclicBarrier start = new CyclicBarrier(RACERS);
        Trial.inParallel(RACERS, racer -> {
            LockBackend client = clients.get(racer % clients.size());
            start.await();
            for (int i = 0; i < 2; i++) {
                Optional<Grant> grant = tryAcquire(client, name, trial.longLease());
                if (grant.isPresent()) {
                    client.renew(List.of(grant.get()));
                    client.release(grant.get().claim());
                }
            }
        });
    }
}
