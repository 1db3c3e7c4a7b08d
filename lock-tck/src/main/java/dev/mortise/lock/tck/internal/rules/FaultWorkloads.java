package dev.mortise.lock.tck.internal.rules;

import static dev.mortise.lock.tck.internal.rules.FaultLocks.LOAD;
import static dev.mortise.lock.tck.internal.rules.FaultLocks.STREAM;

import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Event.Op;
import dev.mortise.lock.tck.internal.rules.FaultClients.ClaimAttempt;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** The loops that run in the background of a {@link FaultRun}, each on its own thread. */
final class FaultWorkloads {
    /** Claims granted one after the other while the fault begins. More takes longer to look at. */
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

    /** Two clients that take one lock in turn, and do with the resource what it is for. */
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

    /** Claims that are granted right before the fault, and as long as it lets them. */
    void stream(Recorder.Client client, CountDownLatch begun) throws InterruptedException {
        for (int i = 0; i < STREAM_LENGTH && !stopStream; i++) {
            clients.access(clients.acquire(client, STREAM + i, clients.longLease), Op.READ);
            begun.countDown();
            TimeUnit.MILLISECONDS.sleep(8);
        }
    }

    /** Waits as a client does: again and again, with a new owner, until it is granted. */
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

    /** Somebody who wants what a holder with an engine has. */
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
