package dev.mortise.lock.tck.internal.rules.basics;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.internal.model.Durations;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.run.Findings;
import dev.mortise.lock.tck.internal.run.Progress;
import dev.mortise.lock.tck.internal.run.RuleResult;
import dev.mortise.lock.tck.internal.run.Trial;
import dev.mortise.lock.tck.internal.run.Trials;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;

/** Tests rule 5.7: uses two names at the start of a run, and returns to them after the other tests. */
public final class IdleNames {
    private final Trials trials;

    /** The last token of each name. */
    private final Map<String, Long> tokens = new LinkedHashMap<>();

    private final long idleSince;

    /** Acquires and releases both names. The last claim of one is left to expire, unless a quarantine would follow. */
    public IdleNames(Trials trials) throws Exception {
        this.trials = trials;
        try (Trial trial = trials.open()) {
            LockBackend client = trial.connect();
            use(client, trial.newName(), trial.lease(), false);
            use(client, trial.newName(), trial.lease(), !trial.guarantees().quarantines());
        }
        idleSince = System.nanoTime();
    }

    private void use(LockBackend client, String name, Duration lease, boolean abandon) throws InterruptedException {
        for (int left = 2; left >= 0; left--) {
            Claim claim = Trial.claim(name, lease);
            try {
                client.acquire(claim, Duration.ZERO).grant().ifPresent(grant -> tokens.put(name, grant.token()));
                if (left > 0 || !abandon) {
                    client.release(claim);
                }
            } catch (RuntimeException e) {
                // Rule 0.4 reports exceptions, and one token is enough here.
            }
        }
    }

    /** Waits for the rest of the idle time, and acquires the names again with a new client. */
    public RuleResult judge(Findings findings, Progress progress) throws Exception {
        if (tokens.isEmpty()) {
            return RuleResult.skipped(Rule.R5_7, "no lock was granted at the start of the run");
        }
        long until = idleSince + trials.settings().delays().idle().toNanos();
        if (until - System.nanoTime() > 0) {
            progress.phase("the rest of the idle time of rule 5.7", () -> Trial.sleepUntil(until));
        }
        Duration idle = Duration.ofNanos(System.nanoTime() - idleSince);
        findings.setIdle(idle);
        String when = "after an idle time of " + Durations.text(idle) + ", ";
        try (Trial trial = trials.open()) {
            LockBackend client = trial.connect();
            long latest =
                    trial.latestEnd(trial.shortLease()) + trial.seconds(10).toNanos();
            for (Map.Entry<String, Long> last : tokens.entrySet()) {
                Grant grant = trial.acquireBy(latest, client, last.getKey(), "the lock was not granted");
                client.release(grant.claim());
                Trial.require(
                        grant.token() > last.getValue(),
                        "token " + grant.token() + " followed token " + last.getValue());
            }
            return RuleResult.passed(Rule.R5_7, tokens.size());
        } catch (AssertionError | LockStoreException e) {
            return RuleResult.failed(Rule.R5_7, 1, when + e.getMessage());
        }
    }
}
