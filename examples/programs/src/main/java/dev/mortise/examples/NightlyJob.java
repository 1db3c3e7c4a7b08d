package dev.mortise.examples;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockException;
import dev.mortise.lock.jdbc.StaleTokenException;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;

/** A server whose timer fires a report every few seconds. However many servers run, each slot starts at most once. */
public final class NightlyJob {
    private NightlyJob() {}

    public static void main(String[] args) throws Exception {
        Options.run(args, Map.of("--rounds", "5", "--every", "2s", "--work", "50ms"), options -> {
            long period = Math.max(1, options.duration("--every").toMillis());
            Database database = options.database("reports (slot TEXT, token INTEGER)");
            try (LockClient locks = options.connect()) {
                long slot = System.currentTimeMillis() / period * period;
                for (int round = 0; round < options.number("--rounds"); round++) {
                    slot += period;
                    Thread.sleep(Math.max(0, slot - System.currentTimeMillis()));
                    fire(locks, database, Instant.ofEpochMilli(slot), options.duration("--work"));
                }
            }
        });
    }

    private static void fire(LockClient locks, Database database, Instant scheduled, Duration work) throws Exception {
        try {
            boolean ran = locks.lock("nightly-report").tryRunOnce(scheduled, lease -> {
                System.out.println("started " + scheduled);
                Thread.sleep(work.toMillis());
                database.execute(lease, "INSERT INTO reports VALUES (?, ?)", scheduled.toString(), lease.token());
            });
            System.out.println((ran ? "finished " : "skipped ") + scheduled);
        } catch (StaleTokenException | LockException e) {
            System.out.println("failed " + scheduled + ": " + e.getMessage());
        }
    }
}
