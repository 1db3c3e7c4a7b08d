package dev.mortise.lock.tck.internal.rules.faults;

import static dev.mortise.lock.tck.internal.rules.faults.FaultLocks.WATCHED;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.call.RetryLoop;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.run.Recorder;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** Holds a lock through a {@link LockClient} during a fault, and checks that the lease ends by its deadline (rule 6.8). */
final class FaultHolder {
    private final FaultClients clients;
    private final Delays delays;
    private final Duration length;
    private final Recorder.Client client;
    private final LockClient locks;
    private final Lease lease;
    private final CountDownLatch lossReported = new CountDownLatch(1);
    private final Thread watcher;
    private volatile boolean done;

    FaultHolder(
            Recorder.Client client, FaultClients clients, FaultThreads threads, Guarantees guarantees, Delays delays)
            throws InterruptedException {
        this.clients = clients;
        this.delays = delays;
        this.client = client;
        length = delays.shortLease(guarantees, 4);
        locks = LockClient.builder(client)
                .lease(length)
                .callTimeout(length.dividedBy(4))
                .build();
        lease = acquire();
        lease.onLoss(loss -> lossReported.countDown());
        watcher = threads.start(this::watch);
    }

    /** Acquires the lock, with retries: on a busy machine, even a call to a healthy store may time out. */
    private Lease acquire() throws InterruptedException {
        long until = System.nanoTime() + delays.longest().toNanos();
        return RetryLoop.on(LockStoreException.class, (e, attempts) -> System.nanoTime() - until <= 0)
                .call(() -> locks.lock(clients.prefix + WATCHED).tryAcquire(delays.longest()))
                .orElseThrow(() -> new IllegalStateException("a free lock was not granted: see rule 1.2"));
    }

    private void watch() throws InterruptedException {
        while (!done) {
            long now = System.nanoTime();
            boolean held = lease.isHeld();
            // Read the deadline last, so that a renewal that arrived meanwhile counts.
            long deadline = client.deadline();
            if (held && now > deadline) {
                clients.broken(
                        Rule.R6_8,
                        WATCHED,
                        "the holder relied on its lease " + (now - deadline) / 1_000_000
                                + " ms after the deadline that follows from the store's responses");
                return;
            }
            if (!held) {
                return;
            }
            TimeUnit.MILLISECONDS.sleep(2);
        }
    }

    /** Waits for the lease to end, as it must during a fault that blocks all responses. */
    void awaitLeaseEnd(Fault fault) throws InterruptedException {
        long until = System.nanoTime() + delays.longest().toNanos();
        while (lease.isHeld() && System.nanoTime() - until < 0) {
            TimeUnit.MILLISECONDS.sleep(5);
        }
        if (lease.isHeld()) {
            clients.broken(
                    Rule.R6_8,
                    WATCHED,
                    "the holder still relied on its lease of " + length + " after "
                            + delays.longest() + " of " + fault
                            + ", which blocks all responses from the store");
        }
    }

    void end() throws InterruptedException {
        boolean held = lease.isHeld();
        done = true;
        watcher.join();
        if (!held && !lossReported.await(delays.longest().toNanos(), TimeUnit.NANOSECONDS)) {
            clients.broken(
                    Rule.R6_8, "the holder's lease had ended, but onLoss was not called within " + delays.longest());
        }
        try {
            lease.release();
        } catch (LockStoreException e) {
            // The release is retried in the background, and other clients later check that the lock is available.
        }
        locks.close();
    }
}
