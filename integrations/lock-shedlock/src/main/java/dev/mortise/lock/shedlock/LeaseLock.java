package dev.mortise.lock.shedlock;

import dev.mortise.lock.DistributedLock;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Nanos;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import net.javacrumbs.shedlock.core.AbstractSimpleLock;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;

/** One handle of a lease. An extension replaces the handle, and keeps the lease. */
final class LeaseLock extends AbstractSimpleLock {
    private static final Logger LOG = System.getLogger("dev.mortise.lock");

    private record Held(
            DistributedLock lock, Lease lease, ScheduledExecutorService timer, CompletableFuture<Void> ended) {
        void end() {
            ended.complete(null);
            lease.close();
        }
    }

    private final Held held;
    private final long end;
    private final Future<?> timeout;

    private LeaseLock(LockConfiguration configuration, Held held) {
        super(configuration);
        this.held = held;
        long most = Nanos.of(configuration.getLockAtMostFor());
        end = System.nanoTime() + most;
        timeout = held.timer().schedule(held::end, most, TimeUnit.NANOSECONDS);
    }

    static SimpleLock start(
            LockConfiguration configuration, DistributedLock lock, Lease lease, ScheduledExecutorService timer) {
        Held held = new Held(lock, lease, timer, new CompletableFuture<>());
        lease.onLoss(loss -> {
            LOG.log(Level.WARNING, "a ShedLock task is running without its lock: " + loss);
            // A closing client releases a lock when its loss callbacks return, so this callback waits for the task.
            held.ended().join();
        });
        return new LeaseLock(configuration, held);
    }

    static LockException translate(RuntimeException failure) {
        return new LockException(String.valueOf(failure.getMessage()), failure);
    }

    @Override
    protected void doUnlock() {
        timeout.cancel(false);
        held.end();
    }

    @Override
    protected Optional<SimpleLock> doExtend(LockConfiguration extension) {
        if (isValid() && !extension.getLockAtLeastFor().isZero()) {
            try {
                held.lock().skipFor(extension.getLockAtLeastFor());
            } catch (LockStoreException e) {
                throw translate(e);
            }
        }
        if (!isValid()) {
            return Optional.empty();
        }
        timeout.cancel(false);
        // The timer may have fired just before it was cancelled.
        return isValid() ? Optional.of(new LeaseLock(extension, held)) : expired();
    }

    private Optional<SimpleLock> expired() {
        held.end();
        return Optional.empty();
    }

    private boolean isValid() {
        return !Nanos.reached(System.nanoTime(), end) && held.lease().isHeld();
    }
}
