package dev.mortise.lock.tck.internal.rules.routine;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.internal.run.Trial;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.stream.Stream;

/** Rules 8.1 and 8.2. Each method returns how many cases it tried. */
public final class RestartTrials {
    private RestartTrials() {}

    public static int waitOutlastsOutages(Trial trial) throws Exception {
        Set<Fault> possible = trial.faults().possible();
        Fault member = possible.contains(Fault.LEADER_KILLED) ? Fault.LEADER_KILLED : Fault.MINORITY_KILLED;
        List<Fault> faults = Stream.of(Fault.SERVER_KILLED, member)
                .filter(possible::contains)
                .toList();
        if (faults.isEmpty()) {
            throw new Trial.Untestable("this test setup cannot kill a server");
        }
        LockClient holder = trial.client(12);
        LockClient waiter = trial.client(12);
        for (Fault fault : faults) {
            waitThrough(fault, trial, trial.hold(holder), waiter);
        }
        return faults.size();
    }

    private static void waitThrough(Fault fault, Trial trial, Lease held, LockClient waiter) throws Exception {
        List<Future<Void>> waits = new ArrayList<>();
        for (int i = 0; i < 20; i++) {
            waits.add(trial.startWaiter(waiter, held.name()));
        }
        trial.pause(0.3);
        AutoCloseable outage = trial.faults().begin(fault);
        try (outage) {
            waits.add(trial.startWaiter(waiter, trial.newName()));
            if (fault != Fault.SERVER_KILLED) {
                // The other members must serve the waiters before the killed one restarts.
                releaseAndAwait(held, waits, trial.recovery(waiter), "the loss of a member");
                return;
            }
            trial.pause(2);
        }
        releaseAndAwait(held, waits, trial.recovery(waiter), "a restart");
    }

    private static void releaseAndAwait(Lease held, List<Future<Void>> waits, Duration limit, String event)
            throws InterruptedException {
        held.close();
        for (Future<Void> wait : waits) {
            Trial.await(wait, limit, "a wait through " + event);
        }
    }

    public static int rollingRestart(Trial trial) throws Exception {
        int members = trial.faults().restartableMembers();
        if (members == 0) {
            throw new Trial.Untestable("this test setup has no replicated store");
        }
        LockClient holder = trial.client(15);
        LockClient waiter = trial.client(15);
        List<Lease> leases = new ArrayList<>();
        for (int i = 0; i < 20; i++) {
            leases.add(trial.hold(holder));
        }
        List<Future<Void>> waits =
                new ArrayList<>(List.of(trial.startWaiter(waiter, leases.get(0).name())));
        for (int member = 0; member < members; member++) {
            waits.add(trial.startWaiter(waiter, trial.newName()));
            trial.faults().restartMember(member);
            Trial.requireHeld(leases, "by restart " + (member + 1) + " of " + members);
        }
        awaitRenewal(trial, leases);
        Trial.requireHeld(leases, "after the last restart");
        releaseAndAwait(leases.get(0), waits, trial.recovery(waiter), "a rolling restart");
        return members;
    }

    /** Returns when each lease is renewed or lost: only a renewal shows that the store still has it. */
    private static void awaitRenewal(Trial trial, List<Lease> leases) throws InterruptedException {
        Map<Lease, Duration> pending = new HashMap<>();
        leases.forEach(lease -> pending.put(lease, lease.remaining()));
        while (!pending.isEmpty()) {
            trial.pause(0.05);
            pending.entrySet().removeIf(each -> {
                Duration now = each.getKey().remaining();
                return now.isZero() || now.compareTo(each.setValue(now)) > 0;
            });
        }
    }
}
