package dev.mortise.lock.tck.internal.rules.outcomes;

import static dev.mortise.lock.tck.internal.run.Trial.overdue;
import static dev.mortise.lock.tck.internal.run.Trial.require;
import static dev.mortise.lock.tck.internal.run.Trial.start;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.internal.run.Trial;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** Rule 7.15: many calls of one client at once. */
public final class ConcurrentCalls extends OutcomeTrial {
    private static final int CALLS = 24;

    private final Faults faults;

    private ConcurrentCalls(Trial trial, Faults faults) {
        super(trial);
        this.faults = faults;
    }

    public static int eachGetsItsOwnResult(Trial trial) throws Exception {
        return new ConcurrentCalls(trial, trial.faults()).rounds();
    }

    /** The first round loses no response, so that the result of every release is certain. */
    private int rounds() throws Exception {
        // Where each name has its own counter, equal tokens would hide a mix-up.
        for (int i = 0; i < CALLS; i += 4) {
            for (int earlier = 0; earlier < i % 3; earlier++) {
                releaseUntilAcknowledged(two, acquire(two, trial.claim(name(i))).claim());
            }
        }
        round(false);
        int tries = 0;
        for (int i = 0; i < TRIES && tries < 2; i++) {
            tries += round(true) ? 1 : 0;
        }
        if (tries == 0) {
            throw new Trial.Untestable("no response was dropped in " + TRIES + " tries of Faults.loseReply()");
        }
        return tries;
    }

    /**
     * Starts two waves of calls. The second starts while the first awaits its responses, so that a backend that
     * combines calls loses a response for several of them. Returns whether a response was dropped.
     */
    private boolean round(boolean lose) throws Exception {
        List<Call> calls = new ArrayList<>();
        for (int i = 0; i < CALLS; i++) {
            calls.add(new Call(name(i), i % 4 < 2, i % 2 == 1));
        }
        CountDownLatch first = new CountDownLatch(1);
        CountDownLatch second = new CountDownLatch(1);
        List<FutureTask<Call>> running = new ArrayList<>();
        for (Call call : calls) {
            CountDownLatch wave = running.size() < CALLS / 2 ? first : second;
            running.add(start(() -> call.runAfter(wave)));
        }
        Duration delay = delays.shortLease().dividedBy(15);
        faults.delayReplies(delay);
        first.countDown();
        TimeUnit.NANOSECONDS.sleep(delay.toNanos() / 2);
        BooleanSupplier dropped = lose ? faults.loseReply() : () -> false;
        second.countDown();
        for (FutureTask<Call> call : running) {
            Trial.await(call, delays.longest().multipliedBy(3), "one of " + CALLS + " concurrent calls");
        }
        faults.heal();
        if (calls.stream().anyMatch(call -> call.failure != null)) {
            // Lets the requests of failed calls finish, because rule 7.10 allows a late acquire to leave a claim.
            TimeUnit.NANOSECONDS.sleep(delays.shortLease().toNanos());
        }
        for (Call call : calls) {
            call.check(lose);
        }
        for (Call call : calls) {
            call.undo();
        }
        return dropped.getAsBoolean();
    }

    /** An acquire or a release by client one. Another thread may read the outcome after the call has returned. */
    private final class Call {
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

        Call(String name, boolean acquires, boolean taken) throws InterruptedException {
            this.name = name;
            this.acquires = acquires;
            this.taken = taken;
            claim = trial.claim(name);
            if (taken) {
                holder = acquire(two, trial.claim(name));
            } else if (!acquires) {
                holder = acquire(one, claim);
            }
        }

        Call runAfter(CountDownLatch wave) throws InterruptedException {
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
                untilFree(name, soon(), "after a release that ran among other calls");
            }
        }

        private void checkGrant(Grant grant, boolean kept) throws Exception {
            expect(grant.claim().equals(claim), "an acquire returned the grant of another claim");
            if (kept) {
                expect(!isFree(name) || overdue(grant), "an acquire was granted, but the lock is free");
                long stored = tryOnce(one, claim)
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
            untilFree(name, soon(), "after the claims of concurrent calls were all released");
        }

        /** A minority of servers may get a release only after a reconnection. */
        private long soon() {
            return System.nanoTime() + delays.shortLease().toNanos() * 3;
        }

        private void expect(boolean condition, String seen) {
            require(condition, "among " + CALLS + " concurrent calls of one client, " + seen);
        }
    }
}
