package dev.mortise.lock.tck.internal.rules;

import static dev.mortise.lock.tck.internal.rules.Trial.acquire;
import static dev.mortise.lock.tck.internal.rules.Trial.claim;
import static dev.mortise.lock.tck.internal.rules.Trial.overdue;
import static dev.mortise.lock.tck.internal.rules.Trial.require;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Threads;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Consistency;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Rule;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/** Tests the rules that scenarios cannot: the declaration and waiting. They run in real time, with threads. */
public final class BasicRules {
    private final Trial trial;
    private final Delays delays;

    private BasicRules(Trial trial) {
        this.trial = trial;
        delays = trial.settings().delays();
    }

    /** The test of one rule. It reports a violation by throwing {@link AssertionError}. */
    private interface Test {
        void run(BasicRules rules) throws Exception;
    }

    private static final Map<Rule, Test> TESTS = new EnumMap<>(Map.<Rule, Test>ofEntries(
            Map.entry(Rule.R0_1, BasicRules::declaration),
            Map.entry(Rule.R0_2, BasicRules::outlivesClient),
            Map.entry(Rule.R0_3, BasicRules::close),
            Map.entry(Rule.R3_11, rules -> LimitTrials.shortestLease(rules.trial)),
            Map.entry(Rule.R4_1, BasicRules::zeroPatience),
            Map.entry(Rule.R4_2, BasicRules::patience),
            Map.entry(Rule.R4_3, BasicRules::waiterIsGranted),
            Map.entry(Rule.R4_4, BasicRules::refusalLeavesNothing),
            Map.entry(Rule.R4_5, BasicRules::interruptLeavesNothing),
            Map.entry(Rule.R4_6, BasicRules::longWait),
            Map.entry(Rule.R4_8, rules -> LimitTrials.patience(rules.trial)),
            Map.entry(Rule.R4_9, rules -> WaiterTrials.holderIsNotBlocked(rules.trial))));

    public static boolean has(Rule rule) {
        return TESTS.containsKey(rule);
    }

    /** Tests the rule. Returns a description of the violation, or null if there was none. */
    static @Nullable String broken(Rule rule, Store store, Settings settings, Guarantees guarantees) throws Exception {
        Test test = TESTS.get(rule);
        if (test == null) {
            return null;
        }
        try (Trial trial = new Trial(store, settings, guarantees)) {
            test.run(new BasicRules(trial));
            return null;
        } catch (AssertionError e) {
            return String.valueOf(e.getMessage());
        } catch (LockStoreException e) {
            return "a call to a healthy store failed: " + e;
        }
    }

    // Declaration and connection

    private void declaration() throws Exception {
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
        for (Duration lease : List.of(g.shortestLease(), delays.shortLease(g, 1), delays.longLease(g))) {
            require(
                    g.freedWithin(lease).compareTo(lease) >= 0,
                    "freedWithin(" + lease + ") is shorter than the lease: " + g.freedWithin(lease));
        }
        // A database's durability is a setting of the deployment, so the report only warns about it.
        if (g.consistency() != Consistency.DATABASE) {
            require(g.contradiction().isEmpty(), g.contradiction().orElse(""));
        }
    }

    private void outlivesClient() throws Exception {
        LockBackend one = trial.connect();
        LockBackend other = trial.connect();
        Guarantees g = one.guarantees();
        Claim claim = claim(name("outlives"), trial.longLease());
        Grant grant = acquire(one, claim);
        Claim heir = claim(claim.name(), claim.lease());
        if (!g.outlivesClient()) {
            try {
                Optional<Grant> adopted = other.adopt(grant, heir);
                throw new AssertionError(
                        "outlivesClient is not declared, so adopt must throw IllegalStateException, but it returned "
                                + adopted);
            } catch (IllegalStateException e) {
                return;
            } finally {
                other.release(heir);
                one.release(claim);
            }
        }
        one.close();
        Attempt attempt = other.acquire(claim(claim.name(), claim.lease()), Duration.ZERO);
        require(
                attempt.grant().isEmpty() || overdue(grant),
                "outlivesClient is declared, but another client got the lock right after the holder's client closed");
        require(
                other.adopt(grant, heir).isPresent() || overdue(grant),
                "outlivesClient is declared, but a claim could not be adopted after its client closed");
        other.release(heir);
    }

    private void close() throws Exception {
        LockBackend other = trial.connect();
        Grant held = acquire(other, claim(name("close"), trial.longLease()));
        LockBackend one = trial.store().connect();
        one.acquire(claim(held.name(), held.lease()), Duration.ZERO);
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
    }

    // Waiting

    private void zeroPatience() throws Exception {
        LockBackend one = trial.connect();
        LockBackend other = trial.connect();
        Claim held = claim(name("zero"), trial.longLease());
        acquire(one, held);
        Claim claim = claim(held.name(), held.lease());
        Call call = new Call(() -> other.acquire(claim, Duration.ZERO));
        try {
            Attempt attempt = call.within(delays.longest(), "acquire with zero patience on a held lock did not return");
            require(attempt.grant().isEmpty(), "a held lock was granted");
        } finally {
            call.stop();
            other.release(claim);
            one.release(held);
        }
    }

    private void patience() throws Exception {
        LockBackend one = trial.connect();
        LockBackend other = trial.connect();
        Claim held = claim(name("patience"), trial.longLease());
        acquire(one, held);
        Claim claim = claim(held.name(), held.lease());
        Call call = new Call(() -> other.acquire(claim, delays.shortLease()));
        try {
            Attempt attempt = call.within(
                    delays.longest(), "acquire with a patience of " + delays.shortLease() + " did not return");
            require(attempt.grant().isEmpty(), "a held lock was granted");
        } finally {
            call.stop();
            other.release(claim);
            one.release(held);
        }
    }

    private void waiterIsGranted() throws Exception {
        LockBackend one = trial.connect();
        LockBackend other = trial.connect();
        for (int round = 0; round < 4; round++) {
            boolean expires = round == 3;
            Duration lease = expires ? delays.shortLease(one.guarantees(), 1) : trial.longLease();
            Claim held = claim(name("wait"), lease);
            acquire(one, held);
            Duration patience = expires ? delays.longest().plus(one.guarantees().freedWithin(lease)) : delays.longest();
            Waiter waiter = new Waiter(other, held.name(), trial.longLease(), patience);
            Call call = new Call(waiter::untilGranted);
            try {
                waiter.awaitStart();
                // Vary the delay, because a wake-up can be lost both before and after the waiter subscribes.
                TimeUnit.NANOSECONDS.sleep(round * delays.shortLease().toNanos() / 3);
                if (!expires) {
                    one.release(held);
                }
                Attempt attempt = call.within(patience.plus(delays.longest()), "a waiting acquire did not return");
                require(
                        attempt.grant().isPresent(),
                        "a waiter with a patience of " + patience + " did not get the lock, although it was "
                                + (expires ? "left to expire" : "released") + " right after the wait began");
            } finally {
                call.stop();
                waiter.release();
                one.release(held);
            }
        }
        WaiterTrials.allGetTheirTurn(trial);
    }

    private void refusalLeavesNothing() throws Exception {
        LockBackend one = trial.connect();
        LockBackend other = trial.connect();
        LockBackend third = trial.connect();
        Claim held = claim(name("refused"), trial.longLease());
        acquire(one, held);
        Claim refused = claim(held.name(), held.lease());
        Call call = new Call(() -> other.acquire(refused, delays.shortLease()));
        try {
            Attempt attempt = call.within(delays.longest(), "acquire did not return");
            require(attempt.grant().isEmpty(), "a held lock was granted");
            one.release(held);
            requireFree(third, held.name(), "after a refused wait");
        } finally {
            call.stop();
            other.release(refused);
            one.release(held);
        }
    }

    private void interruptLeavesNothing() throws Exception {
        // On a busy machine, the first interrupt may arrive before the acquire waits.
        interruptLeavesNothing(1);
        interruptLeavesNothing(6);
    }

    private void interruptLeavesNothing(int times) throws Exception {
        try (LockBackend one = trial.store().connect();
                LockBackend other = trial.store().connect();
                LockBackend third = trial.store().connect()) {
            Claim held = claim(name("interrupt"), trial.longLease());
            acquire(one, held);
            Claim waiting = claim(held.name(), held.lease());
            Call call = new Call(() -> other.acquire(waiting, delays.longest().plus(delays.longest())));
            try {
                TimeUnit.NANOSECONDS.sleep(times * delays.shortLease().toNanos() / 3);
                call.stop();
                call.end(delays.longest(), "an interrupted acquire did not return");
            } finally {
                other.release(waiting);
                one.release(held);
            }
            requireFree(third, held.name(), "after an interrupted wait and its release");

            // Also interrupt before the call, on a free lock.
            Claim claim = claim(name("interrupt"), held.lease());
            Call early = new Call(() -> {
                Thread.currentThread().interrupt();
                return other.acquire(claim, Duration.ZERO);
            });
            early.end(delays.longest(), "an acquire by an interrupted thread did not return");
            other.release(claim);
            requireFree(third, claim.name(), "after an acquire by an interrupted thread and its release");
        }
    }

    private void longWait() throws Exception {
        LockBackend one = trial.connect();
        LockBackend other = trial.connect();
        LockBackend third = trial.connect();
        Guarantees g = one.guarantees();
        Duration shortLease = delays.shortLease(g, 1);
        Claim held = claim(name("long"), trial.longLease());
        acquire(one, held);
        // Add this wait to the patience: on some stores, the shortest lease is as long as the kit's general timeout.
        Duration wait = g.freedWithin(shortLease).multipliedBy(2);
        Waiter waiter = new Waiter(other, held.name(), shortLease, wait.plus(delays.longest()));
        Call call = new Call(waiter::untilGranted);
        try {
            waiter.awaitStart();
            TimeUnit.NANOSECONDS.sleep(wait.toNanos());
            one.release(held);
            Attempt attempt = call.within(delays.longest().plus(delays.longest()), "a waiting acquire did not return");
            require(attempt.grant().isPresent(), "a waiter did not get the lock, although it was released");
            Grant grant = attempt.grant().get();
            Renewal renewal = other.renew(List.of(grant));
            require(renewal.ended().isEmpty() || overdue(grant), "the grant after a long wait had already ended");
            Grant live = renewal.live().isEmpty() ? grant : renewal.live().get(0);
            Claim next = claim(held.name(), shortLease);
            Attempt second = third.acquire(next, Duration.ZERO);
            boolean over = overdue(live);
            third.release(next);
            require(
                    second.grant().isEmpty() || over,
                    "another client got the lock while the grant after a long wait was live");
        } finally {
            call.stop();
            waiter.release();
            one.release(held);
        }
    }

    // Helpers

    /** Waits as the engine does: retries with a new owner until its patience runs out. */
    private static final class Waiter {
        private final LockBackend client;
        private final String name;
        private final Duration lease;
        private final long end;
        private final List<Claim> asked = new ArrayList<>();
        private volatile boolean begun;

        Waiter(LockBackend client, String name, Duration lease, Duration patience) {
            this.client = client;
            this.name = name;
            this.lease = lease;
            this.end = System.nanoTime() + patience.toNanos();
        }

        Attempt untilGranted() throws InterruptedException {
            while (true) {
                Claim claim = claim(name, lease);
                asked.add(claim);
                Duration left = Duration.ofNanos(Math.max(0, end - System.nanoTime()));
                begun = true;
                Attempt attempt = client.acquire(claim, left);
                if (attempt.grant().isPresent() || System.nanoTime() - end >= 0) {
                    return attempt;
                }
                long pause = Math.min(attempt.pause().toNanos(), end - System.nanoTime());
                TimeUnit.NANOSECONDS.sleep(Math.max(pause, 1));
            }
        }

        void awaitStart() throws InterruptedException {
            while (!begun) {
                TimeUnit.MILLISECONDS.sleep(1);
            }
        }

        void release() {
            asked.forEach(client::release);
        }
    }

    /** An acquire that runs on its own thread. */
    private static final class Call {
        private final FutureTask<Attempt> task;
        private final Thread thread;

        Call(Callable<Attempt> acquire) {
            task = new FutureTask<>(acquire);
            thread = Threads.start("lock-tck", task);
        }

        Attempt within(Duration time, String late) throws Exception {
            try {
                return task.get(time.toNanos(), TimeUnit.NANOSECONDS);
            } catch (TimeoutException e) {
                throw new AssertionError(late + " within " + time);
            } catch (ExecutionException e) {
                throw new AssertionError("acquire threw " + e.getCause());
            }
        }

        /** Requires the call to end in time, with any result or exception. */
        void end(Duration time, String late) throws Exception {
            try {
                task.get(time.toNanos(), TimeUnit.NANOSECONDS);
            } catch (TimeoutException e) {
                throw new AssertionError(late + " within " + time);
            } catch (ExecutionException e) {
                // The call was interrupted or got no response. Either way, the caller releases the claim.
            }
        }

        void stop() {
            thread.interrupt();
        }
    }

    private void requireFree(LockBackend client, String name, String when) throws Exception {
        Claim claim = claim(name, trial.longLease());
        boolean granted = client.acquire(claim, Duration.ZERO).grant().isPresent();
        client.release(claim);
        require(granted, when + " the lock is not free");
    }

    private String name(String what) {
        return trial.settings().prefix() + what + "-"
                + UUID.randomUUID().toString().substring(0, 8);
    }
}
