package dev.mortise.lock.tck.internal.rules.outcomes;

import static dev.mortise.lock.tck.internal.run.Trial.await;
import static dev.mortise.lock.tck.internal.run.Trial.overdue;
import static dev.mortise.lock.tck.internal.run.Trial.require;
import static dev.mortise.lock.tck.internal.run.Trial.start;

import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.internal.run.Trial;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;

/** Rule 7.14: two heirs adopt at once, while two clients wait. */
public final class Heirs extends OutcomeTrial {
    private static final int ROUNDS = 3;

    private Heirs(Trial trial) {
        super(trial);
    }

    public static int test(Trial trial) throws Exception {
        Heirs heirs = new Heirs(trial);
        for (int round = 0; round < ROUNDS; round++) {
            heirs.compete(heirs.name(round));
        }
        return ROUNDS;
    }

    private void compete(String name) throws Exception {
        Grant held = acquire(one, trial.claim(name));
        List<FutureTask<Boolean>> waiters = List.of(start(() -> waitOnce(one, name)), start(() -> waitOnce(two, name)));
        TimeUnit.NANOSECONDS.sleep(delays.shortLease().toNanos() / 3);
        CyclicBarrier start = new CyclicBarrier(2);
        Map<LockBackend, Grant> won = new ConcurrentHashMap<>();
        Trial.inParallel(2, i -> {
            LockBackend client = i == 0 ? two : three;
            start.await();
            client.adopt(held, trial.claim(name)).ifPresent(grant -> won.put(client, grant));
        });
        require(won.size() < 2, "two simultaneous heirs both got the lock: " + won.values());
        require(
                !won.isEmpty() || overdue(held),
                "neither of two simultaneous heirs got the lock while other clients waited");
        for (Map.Entry<LockBackend, Grant> heir : won.entrySet()) {
            Grant grant = heir.getValue();
            require(
                    grant.token() > held.token(),
                    "the heir's token " + grant.token() + " is not larger than " + held.token());
            require(
                    heir.getKey().renew(List.of(grant)).ended().isEmpty() || overdue(grant),
                    "the heir's claim ended immediately while other clients waited");
            for (Future<Boolean> waiter : waiters) {
                require(
                        !waiter.isDone() || !waiter.get() || overdue(grant),
                        "a waiter got the lock while the heir held it");
            }
            releaseUntilAcknowledged(heir.getKey(), grant.claim());
        }
        releaseUntilAcknowledged(one, held.claim());
        for (Future<Boolean> waiter : waiters) {
            await(waiter, delays.longest().multipliedBy(2), "a wait with a patience of " + delays.longest());
        }
    }

    /** Returns whether the client got the lock, which it releases so that the other waiter can finish. */
    private boolean waitOnce(LockBackend client, String name) throws Exception {
        Claim claim = trial.claim(name);
        Optional<Attempt> response =
                startAcquire(client, claim, delays.longest()).get();
        releaseUntilAcknowledged(client, claim);
        return response.flatMap(Attempt::grant).isPresent();
    }
}
