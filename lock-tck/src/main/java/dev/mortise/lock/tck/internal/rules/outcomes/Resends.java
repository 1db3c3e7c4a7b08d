package dev.mortise.lock.tck.internal.rules.outcomes;

import static dev.mortise.lock.tck.internal.run.Trial.await;
import static dev.mortise.lock.tck.internal.run.Trial.overdue;

import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.internal.model.Checker;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.model.History.Finding;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.rules.faults.FaultRun;
import dev.mortise.lock.tck.internal.run.Trial;
import java.time.Duration;
import java.util.EnumSet;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/** Rule 7.12: connections break while an acquire awaits its response. */
public final class Resends extends OutcomeTrial {
    private Resends(Trial trial) {
        super(trial);
    }

    public static int test(Trial trial) throws Exception {
        if (!trial.faults().possible().contains(Fault.CONNECTIONS_BROKEN)) {
            throw new Trial.Untestable("this test setup cannot inject " + Fault.CONNECTIONS_BROKEN);
        }
        new Resends(trial).test(trial.faults());
        return TRIES;
    }

    private void test(Faults faults) throws Exception {
        Duration lease = delays.shortLease(guarantees, 2);
        Duration delay = delays.shortLease().dividedBy(3);
        for (int i = 0; i < TRIES; i++) {
            String name = name(i);
            Claim claim = Trial.claim(name, lease);
            faults.delayReplies(delay);
            Future<Optional<Attempt>> call = startAcquire(one, claim, Duration.ZERO);
            TimeUnit.NANOSECONDS.sleep(delay.toNanos() * (i + 1) / (TRIES + 2));
            faults.begin(Fault.CONNECTIONS_BROKEN).close();
            faults.heal();
            Optional<Attempt> response = await(call, delays.longest(), "an acquire with zero patience");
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
                untilFree(
                        name,
                        System.nanoTime()
                                + freed
                                + Event.margin(freed)
                                + FaultRun.grace(delays).toNanos(),
                        "one lease after releasing an acquire during which the connections broke");
            }
        }
        Checker.Verdict verdict = Checker.check(
                trial.recorder().history,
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
        if (again) {
            tryOnce(one, claim);
        }
        while (!again && !overdue(grant) && !isFree(claim.name())) {
            TimeUnit.MILLISECONDS.sleep(5);
        }
        releaseUntilAcknowledged(one, claim);
    }
}
