package dev.mortise.lock.internal.recipe;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.LockBody;
import dev.mortise.lock.internal.Threads;
import dev.mortise.lock.internal.engine.Engine;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Runs a leader's body on a thread of its own, so that no interrupt carries over to the next term. */
public final class TermThread implements Term {
    private static final Logger LOG = System.getLogger("dev.mortise.lock.election");

    private final CompletableFuture<Void> ended = new CompletableFuture<>();

    /** True only while the body runs, so that no interrupt reaches what follows it. */
    @GuardedBy("this")
    private boolean running;

    @GuardedBy("this")
    private boolean interrupted;

    private volatile boolean inUserCode;

    /**
     * The callback that stops the leader's work. If there is one, the body only starts that work, and the term lasts
     * until an interrupt.
     */
    private final @Nullable LockBody<?> lost;

    private final Thread thread;

    private TermThread(Engine engine, Lease lease, LockBody<?> body, @Nullable LockBody<?> lost) {
        this.lost = lost;
        thread = Threads.factory("mortise-leader").newThread(() -> run(engine, lease, body));
    }

    public static Term start(Engine engine, Lease lease, LockBody<?> body, @Nullable LockBody<?> lost) {
        TermThread term = new TermThread(engine, lease, body, lost);
        term.thread.start();
        return term;
    }

    private void run(Engine engine, Lease lease, LockBody<?> body) {
        try {
            engine.call(lease, held -> lead(held, body));
        } catch (LeaseLostException | InterruptedException e) {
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
            running = true;
            inUserCode = true;
        }
        try (AutoCloseable end = () -> stop(lease)) {
            body.run(lease);
            synchronized (this) {
                // Waits for the flag, because the body may have swallowed the interrupt.
                while (lost != null && !interrupted) {
                    wait();
                }
            }
            return true;
        } finally {
            inUserCode = false;
        }
    }

    private void stop(Lease lease) {
        synchronized (this) {
            running = false;
        }
        Thread.interrupted();
        if (lost != null) {
            try {
                lost.run(lease);
            } catch (Exception e) {
                LOG.log(Level.WARNING, "the callback for the end of the term of a " + lease + " threw", e);
            }
        }
    }

    @Override
    public synchronized void interrupt() {
        if (!interrupted && running) {
            thread.interrupt();
        }
        interrupted = true;
    }

    @Override
    public CompletableFuture<Void> ended() {
        return ended;
    }

    @Override
    public @Nullable Throwable stackTrace() {
        if (!inUserCode) {
            return null;
        }
        Throwable trace = new Throwable("the body is running here, on " + thread.getName());
        trace.setStackTrace(thread.getStackTrace());
        return trace;
    }

    @Override
    public boolean isCaller() {
        return Thread.currentThread().equals(thread);
    }
}
