package dev.mortise.lock.tck.internal.rules;

import static dev.mortise.lock.tck.internal.rules.FaultLocks.WATCHED;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Rule;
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

    /** On a busy machine a call may have no answer, also of a store that is well. */
    private Lease acquire() throws InterruptedException {
        long until = System.nanoTime() + delays.longest().toNanos();
        while (true) {
            try {
                return locks.lock(clients.prefix + WATCHED)
                        .tryAcquire(delays.longest())
                        .orElseThrow(() -> new IllegalStateException("a free lock was not granted: see rule 1.2"));
            } catch (LockStoreException e) {
                if (System.nanoTime() - until > 0) {
                    throw e;
                }
            }
        }
    }

    private void watch() throws InterruptedException {
        while (!done) {
            long now = System.nanoTime();
            boolean held = lease.isHeld();
            // Read last: an answer that came meanwhile counts.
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

    /** As long as it takes for the lease to be over, if nobody answers. */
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
            // It goes on in the background, and whether the lock is had again is asked of others.
        }
        locks.close();
    }
}
