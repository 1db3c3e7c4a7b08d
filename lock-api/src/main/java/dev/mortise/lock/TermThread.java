package dev.mortise.lock;

import dev.mortise.lock.internal.Threads;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Runs a leader's body on a thread of its own, so that no interrupt carries over to the next term. */
final class TermThread implements Term {
    private static final Logger LOG = System.getLogger("dev.mortise.lock");

    private final CompletableFuture<Void> ended = new CompletableFuture<>();

    /** Set only while the body runs, so that no interrupt reaches the release. Guarded by this. */
    private @Nullable Thread running;

    private boolean interrupted;

    private TermThread() {}

    static Term start(Engine engine, Lease lease, LockBody<?> body) {
        TermThread term = new TermThread();
        Threads.factory("mortise-leader")
                .newThread(() -> term.run(engine, lease, body))
                .start();
        return term;
    }

    private void run(Engine engine, Lease lease, LockBody<?> body) {
        try {
            boolean unused = engine.call(lease, held -> lead(held, body));
        } catch (LeaseLostException e) {
            LOG.log(Level.INFO, "a leader's term ended: " + e.getMessage());
        } catch (InterruptedException e) {
            LOG.log(Level.DEBUG, "a leader has stepped down: " + lease);
        } catch (Throwable e) {
            LOG.log(Level.WARNING, "a leader's body threw an exception, which ends the term of its " + lease, e);
        } finally {
            ended.complete(null);
        }
    }

    private boolean lead(Lease lease, LockBody<?> body) throws Exception {
        synchronized (this) {
            if (interrupted) {
                return false;
            }
            running = Thread.currentThread();
        }
        try {
            body.run(lease);
            return true;
        } finally {
            synchronized (this) {
                running = null;
            }
        }
    }

    @Override
    public synchronized void interrupt() {
        if (!interrupted && running != null) {
            running.interrupt();
        }
        interrupted = true;
    }

    @Override
    public CompletableFuture<Void> ended() {
        return ended;
    }

    @Override
    public synchronized boolean isCaller() {
        return Thread.currentThread().equals(running);
    }
}
