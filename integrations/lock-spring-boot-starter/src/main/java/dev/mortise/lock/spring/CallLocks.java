package dev.mortise.lock.spring;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.ThreadLock;
import dev.mortise.lock.internal.Nanos;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/** The locks of one method call. They are released when the call, its stage and its transaction have all finished. */
final class CallLocks {
    private record Held(Lease lease, Runnable release) {}

    private final List<Held> held = new ArrayList<>();
    private final AtomicInteger users = new AtomicInteger(1);

    private CallLocks() {}

    /** Returns all locks or none. */
    static Optional<CallLocks> acquire(LockClient client, LockedMethod method, List<String> names)
            throws InterruptedException {
        long end = System.nanoTime() + Nanos.of(method.patience());
        while (true) {
            CallLocks locks = new CallLocks();
            boolean keep = false;
            try {
                for (String name : names) {
                    Optional<Held> one = acquire(client, method, name, Math.max(0, end - System.nanoTime()));
                    if (one.isEmpty()) {
                        return Optional.empty();
                    }
                    locks.held.add(one.get());
                }
                // An earlier name can be lost during the wait for a later one.
                if (Nanos.reached(System.nanoTime(), end)
                        || locks.leases().stream().allMatch(Lease::isHeld)) {
                    locks.ensureHeld();
                    keep = true;
                    return Optional.of(locks);
                }
            } finally {
                if (!keep) {
                    Optional<LeaseLostException> unused = locks.done();
                }
            }
        }
    }

    private static Optional<Held> acquire(LockClient client, LockedMethod method, String name, long patience)
            throws InterruptedException {
        Optional<Duration> interval = method.interval();
        if (interval.isPresent()) {
            return client.lock(name).tryAcquireAtMostEvery(interval.get()).map(CallLocks::forAnyThread);
        }
        if (method.returnsStage()) {
            return client.lock(name).tryAcquire(Duration.ofNanos(patience)).map(CallLocks::forAnyThread);
        }
        ThreadLock lock = client.lock(name).asLock();
        Optional<Lease> enclosing = lock.holdCount() == 0 ? CurrentLease.find(name) : Optional.empty();
        if (enclosing.isPresent()) {
            // An enclosing method holds it as a plain lease, and returns after this one.
            enclosing.get().ensureHeld();
            return Optional.of(new Held(enclosing.get(), () -> {}));
        }
        return lock.tryLock(patience, TimeUnit.NANOSECONDS)
                ? Optional.of(new Held(lock.lease(), lock::unlock))
                : Optional.empty();
    }

    private static Held forAnyThread(Lease lease) {
        CompletableFuture<Void> released = new CompletableFuture<>();
        // A closing client releases a lock when its loss callbacks return, so this callback waits for the work.
        lease.onLoss(loss -> released.join());
        return new Held(lease, () -> {
            try (lease) {
                lease.ensureHeld();
            } finally {
                released.complete(null);
            }
        });
    }

    List<Lease> leases() {
        return held.stream().map(Held::lease).toList();
    }

    void ensureHeld() {
        leases().forEach(Lease::ensureHeld);
    }

    /** Adds a user, who must call {@link #done}. */
    void retain() {
        users.incrementAndGet();
    }

    /** Removes a user. After the last one it releases all locks, and returns the loss if one was lost. */
    Optional<LeaseLostException> done() {
        LeaseLostException lost = null;
        if (users.decrementAndGet() == 0) {
            for (int i = held.size() - 1; i >= 0; i--) {
                try {
                    held.get(i).release().run();
                } catch (LeaseLostException e) {
                    lost = e;
                } catch (IllegalMonitorStateException | IllegalStateException e) {
                    // A transaction manager has completed on another thread, or the method has released the lease.
                    held.get(i).lease().close();
                }
            }
        }
        return Optional.ofNullable(lost);
    }
}
