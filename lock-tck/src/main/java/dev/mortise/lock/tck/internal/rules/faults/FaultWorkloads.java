package dev.mortise.lock.tck.internal.rules.faults;

import static dev.mortise.lock.tck.internal.rules.faults.FaultLocks.LOAD;
import static dev.mortise.lock.tck.internal.rules.faults.FaultLocks.STREAM;

import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.rules.faults.FaultClients.ClaimAttempt;
import dev.mortise.lock.tck.internal.run.Recorder;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** The loops that run in the background of a {@link FaultRun}, each on its own thread. */
final class FaultWorkloads {
    /** The most claims that {@link #stream} acquires. More would take longer to check. */
    private static final int STREAM_LENGTH = 40;

    private final FaultClients clients;
    private final Delays delays;
    private volatile boolean stopLoad;
    private volatile boolean stopStream;

    FaultWorkloads(FaultClients clients, Delays delays) {
        this.clients = clients;
        this.delays = delays;
    }

    /** Ends {@link #load} and {@link #contend}. */
    void stopLoad() {
        stopLoad = true;
    }

    void stopStream() {
        stopStream = true;
    }

    /** Repeatedly acquires a lock that a second client also wants, and updates the resource under it. */
    void load(Recorder.Client client) throws InterruptedException {
        for (int i = 0; !stopLoad; i++) {
            ClaimAttempt made = clients.acquire(client, LOAD, clients.shortLease);
            if (made.grant != null) {
                clients.access(made, Op.READ);
                TimeUnit.MILLISECONDS.sleep(1 + i % 3);
                if (i % 5 == 4) {
                    clients.renew(client, made);
                }
                clients.access(made, Op.WRITE);
            }
            if ((made.grant != null || made.unanswered) && !clients.release(made)) {
                clients.release(made);
            }
            TimeUnit.MILLISECONDS.sleep(20 + i % 5);
        }
    }

    /** Acquires one new lock after another until the fault has begun, so that some grants just precede it. */
    void stream(Recorder.Client client, CountDownLatch begun) throws InterruptedException {
        for (int i = 0; i < STREAM_LENGTH && !stopStream; i++) {
            clients.access(clients.acquire(client, STREAM + i, clients.longLease), Op.READ);
            begun.countDown();
            TimeUnit.MILLISECONDS.sleep(8);
        }
    }

    /** Waits as the engine does: retries with a new owner until the lock is granted. */
    void waitFor(String name, Recorder.Client client) throws InterruptedException {
        while (true) {
            ClaimAttempt made = clients.acquire(
                    client, name, clients.shortLease, delays.longest().multipliedBy(2));
            if (made.grant != null || made.unanswered) {
                clients.release(made);
            }
            if (made.grant != null) {
                return;
            }
            TimeUnit.MILLISECONDS.sleep(20);
        }
    }

    /** Keeps trying to acquire the lock that the {@link FaultHolder} holds. */
    void contend(String name, Recorder.Client client) throws InterruptedException {
        while (!stopLoad) {
            ClaimAttempt made = clients.acquire(client, name, clients.shortLease);
            if (made.grant != null || made.unanswered) {
                clients.release(made);
            }
            TimeUnit.MILLISECONDS.sleep(20);
        }
    }
}
