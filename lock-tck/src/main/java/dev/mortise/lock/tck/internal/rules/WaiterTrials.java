package dev.mortise.lock.tck.internal.rules;

import static dev.mortise.lock.tck.internal.rules.Trial.acquire;
import static dev.mortise.lock.tck.internal.rules.Trial.await;
import static dev.mortise.lock.tck.internal.rules.Trial.require;
import static dev.mortise.lock.tck.internal.rules.Trial.start;

import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/** Tests several waiters in one client: rules 4.3 and 4.9. */
final class WaiterTrials {
    /** More than the default size of the common connection pools. */
    private static final int MANY = 12;

    private WaiterTrials() {}

    static void allGetTheirTurn(Trial trial) throws Exception {
        LockBackend one = trial.connect();
        LockBackend other = trial.connect();
        Grant held = acquire(one, trial.claim(trial.newName()));
        List<Future<Boolean>> waiters = new ArrayList<>();
        for (int i = 0; i < 3; i++) {
            waiters.add(startWaiter(trial, other, held.name()));
        }
        trial.pause(0.2);
        one.release(held.claim());
        for (Future<Boolean> waiter : waiters) {
            await(waiter, trial.seconds(10), "after a release, the turn of one of three waiters in the same client");
        }
    }

    static void holderIsNotBlocked(Trial trial) throws Exception {
        LockBackend one = trial.connect();
        LockBackend other = trial.connect();
        Grant own = acquire(one, trial.claim(trial.newName()));
        List<Grant> awaited = new ArrayList<>();
        List<Future<Boolean>> waiters = new ArrayList<>();
        try {
            for (int i = 0; i < MANY; i++) {
                awaited.add(acquire(other, trial.claim(trial.newName())));
            }
            awaited.forEach(grant -> waiters.add(startWaiter(trial, one, grant.name())));
            trial.pause(0.3);
            String when = " while " + MANY + " acquires of the same client waited";
            require(
                    await(start(() -> one.renew(List.of(own))), trial.seconds(10), "a renewal" + when)
                            .ended()
                            .isEmpty(),
                    "a live claim was reported as ended" + when);
            await(start(() -> one.release(own.claim())), trial.seconds(10), "a release" + when);
        } finally {
            awaited.forEach(grant -> other.release(grant.claim()));
        }
        for (Future<Boolean> waiter : waiters) {
            await(waiter, trial.seconds(30), "a wait for a released lock");
        }
    }

    /** Waits as the engine does, until it gets the lock or the trial ends, and releases at once. */
    private static Future<Boolean> startWaiter(Trial trial, LockBackend client, String name) {
        Future<Boolean> waiter = start(() -> {
            while (true) {
                Claim claim = trial.claim(name);
                Attempt attempt = client.acquire(claim, trial.seconds(20));
                if (attempt.grant().isPresent()) {
                    return client.release(claim);
                }
                TimeUnit.NANOSECONDS.sleep(attempt.pause().toNanos());
            }
        });
        trial.closeLater(() -> waiter.cancel(true));
        return waiter;
    }
}
