package dev.mortise.lock.cli;

import dev.mortise.lock.DistributedLock;
import dev.mortise.lock.Lease;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;

/** How {@code mortise run} gets its lock: by waiting, or only if the job is due. */
final class Admission {
    private static final String HELD = "is held by another owner";

    private interface Attempt {
        Optional<Lease> acquire(DistributedLock lock) throws InterruptedException, Failure;
    }

    private final Attempt attempt;
    private final String refusal;

    private Admission(Attempt attempt, String refusal) {
        this.attempt = attempt;
        this.refusal = refusal;
    }

    static Admission unlimitedWait() {
        return new Admission(lock -> Optional.of(lock.acquire()), HELD);
    }

    static Admission within(Duration patience) {
        return new Admission(lock -> lock.tryAcquire(patience), HELD);
    }

    static Admission once(Instant slot) {
        return whenDue(lock -> lock.tryAcquireOnce(slot), "slot " + slot + " or a later one has already started");
    }

    static Admission atMostEvery(Duration interval) {
        return whenDue(lock -> lock.tryAcquireAtMostEvery(interval), "the interval of its last run has not passed");
    }

    private static Admission whenDue(Attempt attempt, String reason) {
        return new Admission(
                lock -> {
                    try {
                        return attempt.acquire(lock);
                    } catch (IllegalStateException e) {
                        throw Failure.refusedByStore(e);
                    }
                },
                "is skipped: " + reason + ", or the lock is still held");
    }

    /** Prints the reason if the lock is not acquired. */
    Optional<Lease> acquire(DistributedLock lock) throws InterruptedException, Failure {
        Optional<Lease> lease = attempt.acquire(lock);
        if (lease.isEmpty()) {
            Text.notice(Text.quoted(lock.name()) + " " + refusal);
        }
        return lease;
    }
}
