package dev.mortise.lock.shedlock;

import dev.mortise.lock.Job;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.internal.Owners;
import dev.mortise.lock.spi.Consistency;
import java.time.Duration;
import java.time.Instant;

/**
 * Notes the end of a task's last run. That skips a caller which arrived during the run, however late its request gets the
 * lock, and one whose clock is behind. The end is the job's mark, except on Redis for a task that has no mark yet. A mark
 * would stay in Redis's memory for ever, so there the end is a record of {@code once}, which expires. Thread-safe.
 */
record LastRun(LockClient client, String name, Job job) {
    private static final Duration MEMORY = Duration.ofMinutes(30);

    private boolean isRedis() {
        return client.guarantees().consistency() == Consistency.BEST_EFFORT
                && client.guarantees().notifies()
                && client.guarantees().outlivesClient();
    }

    /** A digest, because the name may already have the greatest length. */
    private String recordName() {
        return "#shedlock/" + Owners.digest(name);
    }

    /** Reads only the record, because the job checks its own mark. A record's time is rounded to a millisecond. */
    boolean hasEndedAfter(Instant time) {
        return isRedis()
                && client.holder(recordName() + "#once")
                        .flatMap(record -> Owners.tag(record.owner()))
                        .filter(tag ->
                                tag.deadline().minus(MEMORY).minusMillis(1).isAfter(time))
                        .isPresent();
    }

    /** The caller holds the task's lease. */
    void endsNow() {
        if (!isRedis() || job.mark().isPresent()) {
            job.skipFor(Duration.ZERO);
            return;
        }
        String lock = recordName() + "#once";
        client.holder(lock).ifPresent(former -> client.revoke(lock, former.owner()));
        try {
            var _ = client.ignoringTransaction().once(recordName(), MEMORY).run(_ -> {});
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt(); // Like ShedLock's own provider for Redis, this run leaves no record.
        }
    }
}
