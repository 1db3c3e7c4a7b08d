package dev.mortise.lock.tck.internal.rules.features;

import static dev.mortise.lock.tck.internal.run.Trial.require;

import dev.mortise.lock.Election;
import dev.mortise.lock.Job;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Outcome;
import dev.mortise.lock.Reservation;
import dev.mortise.lock.tck.internal.run.Trial;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/** Rules 9.7 and 9.16: one client uses each recipe, and another must see the result. */
public final class RecipeTrials {
    private RecipeTrials() {}

    public static int jobs(Trial trial) throws Exception {
        Duration time = trial.longLease();
        String name = trial.newName();
        Job first = trial.client(trial.connect(), time).job(name);
        Job second = trial.client(trial.connect(), time).job(name);
        require(first.untilDoneEvery(Duration.ofHours(1), time, lease -> {}) == Outcome.RAN, "a job did not run");
        require(second.atMostEvery(time, time, lease -> {}) == Outcome.ALREADY_DONE, "a job ran twice");
        return 1;
    }

    public static int eachOnce(Trial trial) throws Exception {
        LockClient one = trial.client(trial.connect(), trial.longLease());
        LockClient two = trial.client(trial.connect(), trial.longLease());
        Duration now = Duration.ZERO;
        Duration time = trial.longLease();
        String name = trial.newName();
        one.all(name, name + "/2")
                .run(leases -> trial.requireSafe(!two.lock(name).asLock().tryLock(), "a set did not hold its name"));
        one.permits(name, 1)
                .run(lease -> trial.requireSafe(
                        two.permits(name, 1).tryAcquire(now).isEmpty(), "two clients got one permit"));
        one.shared(name).read(lease -> {
            require(two.shared(name).tryRead(time, reader -> {}), "a reader kept another out");
            trial.requireSafe(!two.shared(name).tryWrite(now, writer -> {}), "a writer passed a reader");
        });
        require(two.shared(name).tryWrite(time, writer -> {}), "a writer did not get a free shared lock");
        CompletableFuture<Boolean> led = new CompletableFuture<>();
        try (Election election = one.lock(trial.newName()).elect(lease -> led.complete(true), lease -> {})) {
            Trial.await(led, time, "an election");
        }
        boolean holder = trial.stage().holder();
        if (holder) {
            require(one.once(name, time).run(lease -> {}) == Outcome.RAN, "once did not run");
            require(two.once(name, time).run(lease -> {}) == Outcome.ALREADY_DONE, "once was not remembered");
        }
        // The name of a reservation's guard is outside the run's prefix.
        if (holder && trial.settings().alone()) {
            Reservation made = one.all(trial.newName(), trial.newName())
                    .tryReserve(time)
                    .orElseThrow(() -> new AssertionError("free names were not reserved"));
            Reservation found = two.reservation(made.id());
            require(
                    found.remaining().isPresent() && found.extend(time) == Reservation.Result.DONE,
                    "a reservation was not extended");
            require(found.complete(leases -> {}) == Reservation.Result.DONE, "a reservation was not completed");
            require(made.cancel() == Reservation.Result.ENDED, "a completed reservation had not ended");
        }
        if (trial.guarantees().outlivesClient()) {
            Lease first = trial.hold(one);
            require(
                    two.lock(first.name())
                            .adopt(first.detach())
                            .map(Lease::release)
                            .orElse(false),
                    "a ticket was not adopted");
        }
        return 1;
    }
}
