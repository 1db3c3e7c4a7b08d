package dev.mortise.lock.tck.internal.rules;

import static dev.mortise.lock.tck.internal.rules.Trial.acquire;
import static dev.mortise.lock.tck.internal.rules.Trial.overdue;
import static dev.mortise.lock.tck.internal.rules.Trial.require;
import static dev.mortise.lock.tck.internal.rules.Trial.start;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.internal.model.Checker;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.History;
import dev.mortise.lock.tck.internal.model.History.Finding;
import dev.mortise.lock.tck.internal.model.Rule;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** Tests rules 7.6 and 7.11 to 7.15: lost responses, connections that break during a call, and competing heirs. */
public final class LostResponseRules {
    /**
     * How often a test tries to lose a response. The driver may resend the request, or another response may be lost
     * instead.
     */
    private static final int TRIES = 6;

    private static final int CONCURRENT_CALLS = 24;

    private static final Map<Rule, Test> TESTS = new EnumMap<>(Map.of(
            Rule.R7_11, LostResponseRules::mayHaveTakenEffect,
            Rule.R7_12, LostResponseRules::resending,
            Rule.R7_14, LostResponseRules::heirs,
            Rule.R7_15, LostResponseRules::concurrentCalls));

    private final Trial trial;
    private final Guarantees guarantees;
    private final Delays delays;
    private final String prefix;
    private final Recorder recorder = new Recorder();
    private final Recorder.Client one;
    private final Recorder.Client two;
    private final Recorder.Client three;

    /** How often the rule was exercised. */
    private int tries;

    private interface Test {
        void run(LostResponseRules rules) throws Exception;
    }

    /**
     * The result of testing one rule.
     *
     * @param seen a description of the violation, or null
     * @param tries how often the rule was exercised; zero if it could not be tested
     */
    public record Tried(@Nullable String seen, int tries, History history) {}

    private LostResponseRules(Trial trial) {
        this.trial = trial;
        guarantees = trial.guarantees();
        delays = trial.settings().delays();
        prefix = trial.settings().prefix() + UUID.randomUUID().toString().substring(0, 6) + "-";
        one = recorder.of(trial.connect(), 0);
        two = recorder.of(trial.connect(), 1);
        three = recorder.of(trial.connect(), 2);
    }

    public static boolean has(Rule rule) {
        return TESTS.containsKey(rule);
    }

    /** Returns why a rule could not be tested. */
    public static String skipReason(Rule rule, Store store) {
        if (rule == Rule.R7_12) {
            return "this test setup cannot inject " + Fault.CONNECTIONS_BROKEN;
        }
        if (store.faults().isEmpty()) {
            return "this test setup cannot drop responses";
        }
        return rule == Rule.R7_11
                ? "every call got a response, because the backend retries on its own"
                : "no response was dropped in " + TRIES + " tries of Faults.loseReply()";
    }

    public static Tried test(Rule rule, Store store, Settings settings, Guarantees guarantees) throws Exception {
        Test test = TESTS.get(rule);
        boolean faults = rule != Rule.R7_14;
        if (test == null || (faults && store.faults().isEmpty())) {
            return new Tried(null, 0, new History());
        }
        // On a busy machine, one call to a healthy store may time out, so the test gets a second run.
        Tried tried = run(test, new Trial(store, settings, guarantees), true);
        return tried == null ? Objects.requireNonNull(run(test, new Trial(store, settings, guarantees), false)) : tried;
    }

    /** Runs the test and closes the trial. Returns null if a call failed unexpectedly and {@code mayRetry} is set. */
    private static @Nullable Tried run(Test test, Trial trial, boolean mayRetry) throws Exception {
        try (trial) {
            LostResponseRules rules = new LostResponseRules(trial);
            @Nullable String seen = null;
            try {
                test.run(rules);
            } catch (AssertionError e) {
                seen = String.valueOf(e.getMessage());
            } catch (LockStoreException e) {
                if (mayRetry) {
                    return null;
                }
                seen = "a call to a healthy store failed: " + e;
            } finally {
                trial.store().faults().ifPresent(Faults::heal);
            }
            return new Tried(seen, rules.tries, rules.recorder.history);
        }
    }

    // Lost responses

    private void mayHaveTakenEffect() throws Exception {
        boolean resends = false;
        Recorder.Client client = one;
        for (int i = 0; i < TRIES && tries < 3; i++) {
            String name = "a" + i;
            Claim claim = claim(name);
            Recorder.Client requester = client;
            Lost acquire = resends
                    ? dropAllResponses(() -> requester.acquire(claim, Duration.ZERO))
                    : dropResponse(() -> requester.acquire(claim, Duration.ZERO));
            boolean held = true;
            if (acquire.failure() != null) {
                held = !isFree(name);
                requireMayHaveTakenEffect(held, acquire.failure(), "an acquire that took the lock");
            }
            Claim second = held ? claim : acquireAgain(requester, claim);
            Lost release = resends
                    ? dropAllResponses(() -> requester.release(second))
                    : dropResponse(() -> requester.release(second));
            if (release.failure() != null) {
                requireMayHaveTakenEffect(isFree(name), release.failure(), "a release that freed the lock");
            }
            releaseUntilAcknowledged(requester, second);
            // A backend that retries on its own fails only if all responses are lost until it gives up.
            boolean answered = (acquire.dropped() && acquire.failure() == null)
                    || (release.dropped() && release.failure() == null);
            if (!resends && answered && canDropAll()) {
                resends = true;
                client = connectWithShortTimeout();
            }
        }
    }

    /** Releases a claim whose acquire had no effect, and acquires the lock with a new claim. */
    private Claim acquireAgain(Recorder.Client client, Claim before) throws Exception {
        long until = System.nanoTime() + delays.longest().toNanos();
        Claim last = before;
        while (true) {
            releaseUntilAcknowledged(client, last);
            last = claim(before.name().substring(prefix.length()));
            try {
                acquire(client, last);
                return last;
            } catch (LockStoreException e) {
                // The client notices only now that its connection broke.
                require(
                        System.nanoTime() - until < 0,
                        "no acquire got a response within " + delays.longest() + ": " + e);
            }
        }
    }

    /** Returns a client that has already held a lock, so that its next acquire needs no preparatory request. */
    private Recorder.Client connectWithShortTimeout() throws Exception {
        LockBackend client = trial.store().connect(delays.shortLease().multipliedBy(3));
        trial.closeLater(client);
        Recorder.Client recorded = recorder.of(client, 4);
        Claim first = claim("first");
        acquire(recorded, first);
        releaseUntilAcknowledged(recorded, first);
        return recorded;
    }

    /** Whether another client can acquire the lock now. */
    private boolean isFree(String name) throws Exception {
        long until = System.nanoTime() + delays.longest().toNanos();
        while (true) {
            Claim other = claim(name);
            try {
                Attempt attempt = two.acquire(other, Duration.ZERO);
                if (attempt.grant().isPresent()) {
                    releaseUntilAcknowledged(two, other);
                }
                return attempt.grant().isPresent();
            } catch (LockStoreException e) {
                // This client's connection also broke, and it notices only now.
                releaseUntilAcknowledged(two, other);
                require(
                        System.nanoTime() - until < 0,
                        "no acquire got a response within " + delays.longest() + ": " + e);
            }
        }
    }

    private void requireMayHaveTakenEffect(boolean effect, LockStoreException lost, String what) {
        if (effect) {
            tries++;
            require(
                    lost.mayHaveTakenEffect(),
                    what + " and whose response was lost threw with mayHaveTakenEffect() false: " + lost);
        }
    }

    // Resent requests

    private void resending() throws Exception {
        Faults faults = trial.faults();
        if (!faults.possible().contains(Fault.CONNECTIONS_BROKEN)) {
            return;
        }
        Duration lease = delays.shortLease(guarantees, 2);
        Duration delay = delays.shortLease().dividedBy(3);
        for (int i = 0; i < TRIES; i++) {
            String name = "a" + i;
            Claim claim = claim(name, lease);
            faults.delayReplies(delay);
            FutureTask<Attempt> call = start(() -> one.acquire(claim, Duration.ZERO));
            TimeUnit.NANOSECONDS.sleep(delay.toNanos() * (i + 1) / (TRIES + 2));
            faults.begin(Fault.CONNECTIONS_BROKEN).close();
            faults.heal();
            Optional<Attempt> response = response(call);
            tries++;
            if (response.isPresent() && response.get().grant().isEmpty()) {
                throw new AssertionError(
                        "an acquire was refused after its connections broke, although no other owner had requested"
                                + " the lock: the resent request conflicted with its own first attempt");
            }
            if (response.isPresent()) {
                checkGrantIsKept(claim, response.get().grant().orElseThrow(), i % 2 == 0);
            } else {
                releaseUntilAcknowledged(one, claim);
                long freed = guarantees.freedWithin(lease).toNanos();
                untilGranted(
                        name,
                        System.nanoTime()
                                + freed
                                + Event.margin(freed)
                                + FaultRun.grace(delays).toNanos(),
                        "one lease after releasing an acquire during which the connections broke");
            }
        }
        Checker.Verdict verdict = Checker.check(
                recorder.history,
                nanos -> guarantees.freedWithin(Duration.ofNanos(nanos)).toNanos(),
                guarantees.quarantines());
        Set<Rule> relevant = EnumSet.of(Rule.R1_1, Rule.R1_5, Rule.R3_3, Rule.R5_1, Rule.R5_2);
        for (Finding finding : verdict.findings()) {
            if (relevant.contains(finding.rule())) {
                throw new AssertionError("after the connections broke during an acquire: " + finding.what());
            }
        }
    }

    /**
     * Records calls that show whether the store keeps the grant: either a repeated acquire, or another client's
     * acquires until the deadline. The checker judges them later.
     */
    private void checkGrantIsKept(Claim claim, Grant grant, boolean again) throws Exception {
        String name = claim.name().substring(prefix.length());
        if (again) {
            response(start(() -> one.acquire(claim, Duration.ZERO)));
        } else {
            while (!overdue(grant)) {
                Claim other = claim(name, claim.lease());
                Optional<Attempt> response = response(start(() -> two.acquire(other, Duration.ZERO)));
                releaseUntilAcknowledged(two, other);
                if (response.isPresent() && response.get().grant().isPresent()) {
                    break;
                }
                TimeUnit.MILLISECONDS.sleep(5);
            }
        }
        releaseUntilAcknowledged(one, claim);
    }

    // Competing heirs

    private void heirs() throws Exception {
        for (int i = 0; i < 3; i++) {
            String name = "a" + i;
            Grant held = acquire(one, claim(name));
            List<FutureTask<Attempt>> waiting = new ArrayList<>();
            List<Claim> waiters = new ArrayList<>();
            for (Recorder.Client client : List.of(one, two)) {
                Claim waits = claim(name);
                waiters.add(waits);
                waiting.add(start(() -> client.acquire(waits, delays.longest())));
            }
            TimeUnit.NANOSECONDS.sleep(delays.shortLease().toNanos() / 3);
            CyclicBarrier start = new CyclicBarrier(2);
            Claim first = claim(name);
            Claim second = claim(name);
            FutureTask<Optional<Grant>> a = start(() -> {
                start.await();
                return two.adopt(held, first);
            });
            FutureTask<Optional<Grant>> b = start(() -> {
                start.await();
                return three.adopt(held, second);
            });
            Optional<Grant> one = a.get(delays.longest().toNanos(), TimeUnit.NANOSECONDS);
            Optional<Grant> other = b.get(delays.longest().toNanos(), TimeUnit.NANOSECONDS);
            boolean over = overdue(held);
            tries++;
            require(
                    one.isEmpty() || other.isEmpty(),
                    "two simultaneous heirs both got the lock, with tokens "
                            + one.map(Grant::token).orElse(0L) + " and "
                            + other.map(Grant::token).orElse(0L));
            require(
                    one.isPresent() || other.isPresent() || over,
                    "neither of two simultaneous heirs got the lock while other clients waited");
            Recorder.Client winner = one.isPresent() ? two : three;
            Optional<Grant> won = one.isPresent() ? one : other;
            if (won.isPresent()) {
                Grant grant = won.get();
                require(
                        grant.token() > held.token(),
                        "the heir's token " + grant.token() + " is not larger than " + held.token());
                require(
                        winner.renew(List.of(grant)).ended().isEmpty() || overdue(grant),
                        "the heir's claim ended immediately while other clients waited");
                for (FutureTask<Attempt> wait : waiting) {
                    boolean passed = wait.isDone() && wait.get().grant().isPresent();
                    require(!passed || overdue(grant), "a waiter got the lock while the heir held it");
                }
            }
            two.release(first);
            three.release(second);
            this.one.release(held.claim());
            end(waiting, waiters);
        }
    }

    /** Releases each waiter's claim as its acquire returns, so that the next waiter can finish. */
    private void end(List<FutureTask<Attempt>> waiting, List<Claim> claims) throws Exception {
        long until = System.nanoTime() + delays.longest().multipliedBy(2).toNanos();
        Set<Claim> left = new LinkedHashSet<>(claims);
        while (!left.isEmpty()) {
            require(
                    System.nanoTime() - until < 0,
                    "a waiter with a patience of " + delays.longest() + " did not return");
            for (int i = 0; i < waiting.size(); i++) {
                if (waiting.get(i).isDone() && left.remove(claims.get(i))) {
                    releaseUntilAcknowledged(i == 0 ? one : two, claims.get(i));
                }
            }
            TimeUnit.MILLISECONDS.sleep(2);
        }
    }

    // Concurrent calls

    /** The first round loses no response, so that the result of every release is certain. */
    private void concurrentCalls() throws Exception {
        // Where each name has its own counter, equal tokens would hide a mix-up.
        for (int i = 0; i < CONCURRENT_CALLS; i += 4) {
            for (int earlier = 0; earlier < i % 3; earlier++) {
                two.release(acquire(two, claim("a" + i)).claim());
            }
        }
        concurrentCalls(false);
        for (int i = 0; i < TRIES && tries < 2; i++) {
            if (concurrentCalls(true)) {
                tries++;
            }
        }
    }

    /**
     * Starts two waves of calls. The second starts while the first awaits its responses, so that a backend that
     * combines calls loses a response for several of them. Returns whether a response was dropped.
     */
    private boolean concurrentCalls(boolean lose) throws Exception {
        List<ConcurrentCall> calls = new ArrayList<>();
        for (int i = 0; i < CONCURRENT_CALLS; i++) {
            calls.add(new ConcurrentCall("a" + i, i % 4 < 2, i % 2 == 1));
        }
        CountDownLatch first = new CountDownLatch(1);
        CountDownLatch second = new CountDownLatch(1);
        List<FutureTask<ConcurrentCall>> running = new ArrayList<>();
        for (ConcurrentCall call : calls) {
            CountDownLatch wave = running.size() < CONCURRENT_CALLS / 2 ? first : second;
            running.add(start(() -> call.runAfter(wave)));
        }
        Faults faults = trial.faults();
        Duration delay = delays.shortLease().dividedBy(15);
        faults.delayReplies(delay);
        first.countDown();
        TimeUnit.NANOSECONDS.sleep(delay.toNanos() / 2);
        BooleanSupplier dropped = lose ? faults.loseReply() : () -> false;
        second.countDown();
        for (FutureTask<ConcurrentCall> call : running) {
            Trial.await(call, delays.longest().multipliedBy(3), "one of " + CONCURRENT_CALLS + " concurrent calls");
        }
        faults.heal();
        if (calls.stream().anyMatch(call -> call.failure != null)) {
            // Lets the requests of failed calls finish, because rule 7.10 allows a late acquire to leave a claim.
            TimeUnit.NANOSECONDS.sleep(delays.shortLease().toNanos());
        }
        for (ConcurrentCall call : calls) {
            call.check(lose);
        }
        for (ConcurrentCall call : calls) {
            call.undo();
        }
        return dropped.getAsBoolean();
    }

    /** An acquire or a release by client one. Another thread may read the outcome after the call has returned. */
    private final class ConcurrentCall {
        private final String name;
        private final Claim claim;
        private final boolean acquires;

        /** Whether client two holds the name, so that the call must be refused. */
        private final boolean taken;

        /** The grant that holds the name before the call: client two's, or the one to release. */
        private @Nullable Grant holder;

        private @Nullable Grant granted;
        private boolean released;
        private @Nullable LockStoreException failure;

        ConcurrentCall(String name, boolean acquires, boolean taken) throws InterruptedException {
            this.name = name;
            this.acquires = acquires;
            this.taken = taken;
            claim = claim(name);
            if (taken) {
                holder = acquire(two, claim(name));
            } else if (!acquires) {
                holder = acquire(one, claim);
            }
        }

        ConcurrentCall runAfter(CountDownLatch wave) throws InterruptedException {
            require(wave.await(delays.longest().toNanos(), TimeUnit.NANOSECONDS), "the calls did not start");
            try {
                if (acquires) {
                    granted = one.acquire(claim, Duration.ZERO).grant().orElse(null);
                } else {
                    released = one.release(claim);
                }
            } catch (LockStoreException e) {
                failure = e;
            }
            return this;
        }

        void check(boolean lossy) throws Exception {
            // Losing a response may break a connection, which ends the claims of some backends.
            boolean kept = !lossy || guarantees.exclusionSurvives().contains(StoreEvent.CONNECTION_LOSS);
            if (taken) {
                Grant other = Objects.requireNonNull(holder);
                expect(!released, "a release returned true for another owner's lock");
                expect(granted == null || !kept || overdue(other), "an acquire of a held lock was granted");
                expect(!kept || !isFree(name) || overdue(other), "a call ended another owner's claim");
            } else if (failure != null) {
                expect(
                        !acquires || failure.mayHaveTakenEffect() || isFree(name),
                        "an acquire took the lock, but threw with mayHaveTakenEffect() false");
            } else if (acquires) {
                expect(granted != null, "an acquire of a free lock was refused");
                checkGrant(Objects.requireNonNull(granted), kept);
            } else {
                // A resent release finds that its first attempt has ended the claim.
                expect(
                        released || lossy || overdue(Objects.requireNonNull(holder)),
                        "the release of a live claim returned false");
                untilGranted(name, soon(), "after a release that ran among other calls");
            }
        }

        private void checkGrant(Grant grant, boolean kept) throws Exception {
            expect(grant.claim().equals(claim), "an acquire returned the grant of another claim");
            if (kept) {
                expect(!isFree(name) || overdue(grant), "an acquire was granted, but the lock is free");
                long stored = response(start(() -> one.acquire(claim, Duration.ZERO)))
                        .flatMap(Attempt::grant)
                        .map(Grant::token)
                        .orElse(grant.token());
                expect(
                        stored == grant.token() || overdue(grant),
                        "an acquire returned token " + grant.token() + ", but its claim has token " + stored);
            }
        }

        void undo() throws Exception {
            releaseUntilAcknowledged(one, claim);
            if (taken) {
                releaseUntilAcknowledged(two, Objects.requireNonNull(holder).claim());
            }
            untilGranted(name, soon(), "after the claims of concurrent calls were all released");
        }

        /** A minority of servers may get a release only after a reconnection. */
        private long soon() {
            return System.nanoTime() + delays.shortLease().toNanos() * 3;
        }

        private void expect(boolean condition, String seen) {
            require(condition, "among " + CONCURRENT_CALLS + " concurrent calls of one client, " + seen);
        }
    }

    // Helpers

    /**
     * The outcome of a call whose response the kit tried to drop.
     *
     * @param dropped whether a response was dropped
     * @param failure what the call threw; null if it returned, possibly after its own retry
     */
    private record Lost(boolean dropped, @Nullable LockStoreException failure) {}

    private Lost dropResponse(Callable<?> call) throws Exception {
        Faults faults = trial.faults();
        BooleanSupplier dropped = faults.loseReply();
        try {
            call.call();
            return new Lost(dropped.getAsBoolean(), null);
        } catch (LockStoreException e) {
            return new Lost(true, e);
        } finally {
            faults.heal();
        }
    }

    private boolean canDropAll() throws Trial.Untestable {
        return trial.faults().possible().contains(Fault.REPLIES_LOST);
    }

    /** Runs the call while all responses are dropped. */
    private Lost dropAllResponses(Callable<?> call) throws Exception {
        AutoCloseable end = trial.faults().begin(Fault.REPLIES_LOST);
        try {
            call.call();
            return new Lost(true, null);
        } catch (LockStoreException e) {
            return new Lost(true, e);
        } finally {
            end.close();
        }
    }

    private void untilGranted(String name, long latest, String when) throws Exception {
        while (true) {
            long requester = System.nanoTime();
            Claim claim = claim(name, delays.shortLease(guarantees, 1));
            Optional<Attempt> response = response(start(() -> three.acquire(claim, Duration.ZERO)));
            boolean granted = response.isPresent() && response.get().grant().isPresent();
            if (granted || response.isEmpty()) {
                releaseUntilAcknowledged(three, claim);
            }
            if (granted) {
                return;
            }
            require(response.isEmpty() || requester - latest <= 0, "the lock is not free " + when);
            TimeUnit.MILLISECONDS.sleep(10);
        }
    }

    private void releaseUntilAcknowledged(Recorder.Client client, Claim claim) throws InterruptedException {
        long until = System.nanoTime() + delays.longest().toNanos();
        while (true) {
            try {
                client.release(claim);
                return;
            } catch (LockStoreException e) {
                require(
                        System.nanoTime() - until < 0,
                        "a release got no response within " + delays.longest() + ": " + e);
                TimeUnit.MILLISECONDS.sleep(10);
            }
        }
    }

    /** Returns the acquire's result, or empty if it got no response. */
    private Optional<Attempt> response(FutureTask<Attempt> call) throws Exception {
        try {
            return Optional.of(call.get(delays.longest().toNanos(), TimeUnit.NANOSECONDS));
        } catch (TimeoutException e) {
            throw new AssertionError("an acquire with zero patience did not return within " + delays.longest());
        } catch (ExecutionException e) {
            if (e.getCause() instanceof LockStoreException) {
                return Optional.empty();
            }
            throw new AssertionError("acquire threw " + e.getCause());
        }
    }

    private Claim claim(String name) {
        return trial.claim(prefix + name);
    }

    private Claim claim(String name, Duration lease) {
        return Trial.claim(prefix + name, lease);
    }
}
