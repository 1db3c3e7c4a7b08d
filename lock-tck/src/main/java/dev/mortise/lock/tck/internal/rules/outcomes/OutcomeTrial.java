package dev.mortise.lock.tck.internal.rules.outcomes;

import static dev.mortise.lock.tck.internal.run.Trial.await;
import static dev.mortise.lock.tck.internal.run.Trial.require;
import static dev.mortise.lock.tck.internal.run.Trial.start;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.run.Timeouts;
import dev.mortise.lock.tck.internal.run.Trial;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/** The base of this chapter's trials: three clients whose calls are recorded, and may get no response. */
abstract class OutcomeTrial {
    /** How often a trial tries to lose a response. The driver may resend, or another response may be lost instead. */
    static final int TRIES = 6;

    final Trial trial;
    final Guarantees guarantees;
    final Delays delays;
    final LockBackend one;
    final LockBackend two;
    final LockBackend three;
    private final String prefix;

    OutcomeTrial(Trial trial) {
        this.trial = trial;
        guarantees = trial.guarantees();
        delays = trial.settings().delays();
        prefix = trial.newName() + "-";
        one = trial.recorder().of(trial.connectWithoutRetries(), 0);
        two = trial.recorder().of(trial.connectWithoutRetries(), 1);
        three = trial.recorder().of(trial.connectWithoutRetries(), 2);
        trial.store().faults().ifPresent(faults -> trial.closeLater(faults::heal));
    }

    String name(int number) {
        return prefix + number;
    }

    static Grant acquire(LockBackend client, Claim claim) throws InterruptedException {
        return Timeouts.RETRIES.call(() -> Trial.acquire(client, claim));
    }

    /** Whether another client can acquire the lock now. */
    boolean isFree(String name) throws InterruptedException {
        for (long until = System.nanoTime() + delays.longest().toNanos(); System.nanoTime() - until < 0; ) {
            Claim claim = trial.claim(name);
            // This client's connection may have broken too.
            Optional<Attempt> response = tryOnce(two, claim);
            releaseUntilAcknowledged(two, claim);
            if (response.isPresent()) {
                return response.get().grant().isPresent();
            }
        }
        throw new AssertionError("no acquire got a response within " + delays.longest());
    }

    /** Fails if an acquire that is sent after {@code latest} is refused. */
    void untilFree(String name, long latest, String when) throws InterruptedException {
        for (long sent = System.nanoTime(); !isFree(name); sent = System.nanoTime()) {
            require(sent - latest <= 0, "the lock is not free " + when);
            TimeUnit.MILLISECONDS.sleep(10);
        }
    }

    void releaseUntilAcknowledged(LockBackend client, Claim claim) throws InterruptedException {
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
    Optional<Attempt> tryOnce(LockBackend client, Claim claim) throws InterruptedException {
        return await(startAcquire(client, claim, Duration.ZERO), delays.longest(), "an acquire with zero patience");
    }

    static Future<Optional<Attempt>> startAcquire(LockBackend client, Claim claim, Duration patience) {
        return start(() -> {
            try {
                return Optional.of(client.acquire(claim, patience));
            } catch (LockStoreException e) {
                return Optional.empty();
            }
        });
    }
}
