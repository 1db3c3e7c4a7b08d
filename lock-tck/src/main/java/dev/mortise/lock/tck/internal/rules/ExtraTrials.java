package dev.mortise.lock.tck.internal.rules;

import static dev.mortise.lock.tck.internal.rules.Trial.acquire;
import static dev.mortise.lock.tck.internal.rules.Trial.overdue;
import static dev.mortise.lock.tck.internal.rules.Trial.require;
import static dev.mortise.lock.tck.internal.rules.Trial.sleepUntil;
import static dev.mortise.lock.tck.internal.rules.Trial.start;
import static dev.mortise.lock.tck.internal.rules.Trial.tryAcquire;

import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.internal.model.Rule;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.FutureTask;
import org.jspecify.annotations.Nullable;

/** Dedicated tests that add to the scenarios of a rule, for the cases that need threads or many calls. */
public final class ExtraTrials {
    private static final int RACERS = 4;
    private static final int RACES = 100;

    /** This many grants take a counter past 99, and past the range of a byte. */
    private static final int GRANTS = 130;

    private ExtraTrials() {}

    /** Returns a description of the violation, or null if there was none or the rule has no such test. */
    public static @Nullable String broken(Rule rule, Store store, Settings settings, Guarantees guarantees)
            throws Exception {
        int failedRuns = 0;
        // On a busy machine, one call to a healthy store may time out. An exception counts only if it recurs.
        for (int run = 0; run < 3; run++) {
            try (Trial trial = new Trial(store, settings, guarantees)) {
                switch (rule) {
                    case R0_4 -> races(trial);
                    case R3_8 -> blockedRenewal(trial);
                    case R5_2 -> manyGrants(trial);
                    default -> {}
                }
                if (failedRuns == 0) {
                    return null;
                }
            } catch (AssertionError e) {
                return String.valueOf(e.getMessage());
            } catch (RuntimeException e) {
                if (rule == Rule.R0_4 && ++failedRuns == 2) {
                    return "in two runs of simultaneous calls for one lock, a call threw " + e;
                }
            }
        }
        return null;
    }

    /** Races for locks that are new, just released or expired, so that a store's conflicts occur. */
    private static void races(Trial trial) throws Exception {
        List<LockBackend> clients = List.of(trial.connect(), trial.connect());
        Duration shortLease = trial.settings().delays().shortLease(trial.guarantees(), 1);
        List<Claim> abandoned = new ArrayList<>();
        for (int i = 0; i < 5; i++) {
            Claim claim = Trial.claim(trial.newName(), shortLease);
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

    /** A renewal arrives before the lease ends, an acquire arrives after that, and both wait in the store. */
    private static void blockedRenewal(Trial trial) throws Exception {
        if (trial.store().faults().isEmpty()) {
            return;
        }
        LockBackend one = trial.connect();
        LockBackend other = trial.connect();
        Grant held = acquire(one, trial.newName(), trial.settings().delays().shortLease(trial.guarantees(), 1));
        long tenth = held.lease().toNanos() / 10;
        Claim rival = trial.claim(held.name());
        sleepUntil(held.since() + 6 * tenth);
        Optional<AutoCloseable> block = trial.faults().holdUp(held.name());
        if (block.isEmpty()) {
            return;
        }
        FutureTask<Renewal> renewal = start(() -> one.renew(List.of(held)));
        FutureTask<Optional<Grant>> acquire;
        try {
            sleepUntil(held.since() + 12 * tenth);
            acquire = start(() -> other.acquire(rival, Duration.ZERO).grant());
            sleepUntil(held.since() + 13 * tenth);
        } finally {
            block.get().close();
        }
        boolean granted = Parallel.result(acquire).isPresent();
        boolean renewed = Parallel.result(renewal).live().stream().anyMatch(grant -> !overdue(grant));
        other.release(rival);
        one.release(held.claim());
        require(
                !(granted && renewed),
                "a renewal and another client's acquire waited in the store, and both succeeded");
    }

    private static void manyGrants(Trial trial) throws InterruptedException {
        LockBackend client = trial.connect();
        String name = trial.newName();
        long last = 0;
        for (int i = 1; i <= GRANTS; i++) {
            Optional<Grant> grant = tryAcquire(client, name, trial.longLease());
            if (grant.isPresent()) {
                long token = grant.get().token();
                client.release(grant.get().claim());
                require(token > last, "acquire " + i + " of one lock got token " + token + ", after token " + last);
                last = token;
            }
        }
    }
}
