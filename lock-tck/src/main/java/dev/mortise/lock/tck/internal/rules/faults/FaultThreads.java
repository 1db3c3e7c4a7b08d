package dev.mortise.lock.tck.internal.rules.faults;

import dev.mortise.lock.internal.concurrent.Threads;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.run.Recorder;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** The threads of one {@link FaultRun}. A call that throws unexpectedly or hangs breaks rule 6.5. */
final class FaultThreads {
    private final FaultClients clients;
    private final Delays delays;
    private final List<Thread> threads = new ArrayList<>();

    /** The work of one client thread. */
    interface Work {
        void run() throws Exception;
    }

    FaultThreads(FaultClients clients, Delays delays) {
        this.clients = clients;
        this.delays = delays;
    }

    Thread start(Work work) {
        Thread thread = Threads.start("lock-tck-fault-run", () -> {
            try {
                work.run();
            } catch (InterruptedException e) {
                // The run interrupted this thread to end it.
            } catch (Exception e) {
                clients.broken(Rule.R6_5, "a call threw " + e);
            }
        });
        synchronized (threads) {
            threads.add(thread);
        }
        return thread;
    }

    /** Waits for these threads. If a call is long overdue, reports it, interrupts the thread and stops waiting. */
    void awaitEnd(List<Thread> some, String when) throws InterruptedException {
        for (Thread thread : some) {
            while (thread.isAlive()) {
                thread.join(20);
                long now = System.nanoTime();
                for (Recorder.Running call : clients.recorder.running()) {
                    if (thread.isAlive() && call.over(now).compareTo(delays.longest()) > 0) {
                        clients.broken(
                                Rule.R6_5,
                                call.what() + " with a patience of " + call.patience() + " had not returned after "
                                        + Duration.ofNanos(now - call.since()).toMillis() + " ms, " + when);
                        thread.interrupt();
                        thread.join(delays.shortLease().toMillis());
                        return;
                    }
                }
            }
        }
    }

    void interruptAll() {
        for (Thread thread : threads) {
            thread.interrupt();
        }
    }
}
