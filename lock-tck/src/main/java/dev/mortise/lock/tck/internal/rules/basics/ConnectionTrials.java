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
import dev.mortise.lock.tck.internal.run.Clients;
import dev.mortise.lock.tck.internal.run.Timeouts;
import dev.mortise.lock.tck.internal.run.Trial;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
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
        trial.requireSafe(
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

    /**
     * A transient failure may be a timeout of a busy machine. It counts as a conflict if it is much more frequent in races
     * than in the same calls without a race. It must also recur with new clients, because a circuit breaker turns one
     * timeout into many failures.
     */
    public static int races(Trial trial) throws Exception {
        Queue<RuntimeException> racing = new ConcurrentLinkedQueue<>();
        Queue<RuntimeException> alone = new ConcurrentLinkedQueue<>();
        int runsThatThrew = 0;
        for (int run = 0; run == 0 || (racing.size() > alone.size() && run < 8); run++) {
            try (LockBackend one = Clients.connect(trial.store()::connect);
                    LockBackend other = Clients.connect(trial.store()::connect)) {
                racing.addAll(growPools(trial, List.of(one, other)));
                int before = racing.size();
                int calls = RACERS * raceForAllStates(trial, List.of(one, other), racing);
                runsThatThrew += racing.size() > before ? 1 : 0;
                for (int i = 0; i < calls && racing.size() > alone.size(); i++) {
                    use(trial, one, trial.newName(), alone);
                }
            }
            require(
                    (runsThatThrew < 2 || racing.size() < 8 * (1 + alone.size()))
                            && racing.stream()
                                            .filter(e -> !Timeouts.isTransient(e))
                                            .count()
                                    < 2,
                    "among simultaneous calls for one lock, " + racing.size() + " threw; the first: " + racing.peek());
        }
        return 1;
    }

    /**
     * Makes concurrent calls without a conflict, so that a login that times out does not count as one. Returns the
     * failures that are not transient.
     */
    private static List<RuntimeException> growPools(Trial trial, List<LockBackend> clients) throws Exception {
        Queue<RuntimeException> thrown = new ConcurrentLinkedQueue<>();
        Trial.inParallel(8 * RACERS, i -> use(trial, clients.get(i % clients.size()), trial.newName(), thrown));
        return thrown.stream().filter(e -> !Timeouts.isTransient(e)).toList();
    }

    /** Races for locks that are new, just released or expired, so that a store's conflicts occur. Returns how often. */
    private static int raceForAllStates(Trial trial, List<LockBackend> clients, Queue<RuntimeException> thrown)
            throws Exception {
        List<Claim> abandoned = new ArrayList<>();
        for (int i = 0; i < 5; i++) {
            Claim claim = Trial.claim(trial.newName(), trial.lease());
            abandoned.add(claim);
            Timeouts.RETRIES.call(() -> clients.get(0).acquire(claim, Duration.ZERO));
        }
        long until = System.nanoTime() + trial.seconds(2).toNanos();
        int races = 0;
        for (; races < RACES && System.nanoTime() - until < 0; races++) {
            race(trial, clients, trial.newName(), thrown);
        }
        for (Claim claim : abandoned) {
            race(trial, clients, claim.name(), thrown);
            Timeouts.RETRIES.call(() -> clients.get(0).release(claim));
        }
        return races + abandoned.size();
    }

    private static void race(Trial trial, List<LockBackend> clients, String name, Queue<RuntimeException> thrown)
            throws Exception {
        CyclicBarrier start = new CyclicBarrier(RACERS);
        Trial.inParallel(RACERS, racer -> {
            start.await();
            use(trial, clients.get(racer % clients.size()), name, thrown);
        });
    }

    private static void use(Trial trial, LockBackend client, String name, Queue<RuntimeException> thrown)
            throws InterruptedException {
        try {
            for (int i = 0; i < 2; i++) {
                Optional<Grant> grant = tryAcquire(client, name, trial.longLease());
                if (grant.isPresent()) {
                    client.renew(List.of(grant.get()));
                    client.release(grant.get().claim());
                }
            }
        } catch (RuntimeException e) {
            thrown.add(e);
        }
    }
}
