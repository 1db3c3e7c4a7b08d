package dev.mortise.lock.tck.internal.plain;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.concurrent.Threads;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.tck.PlainLock;
import dev.mortise.lock.tck.PlainLock.Handle;
import dev.mortise.lock.tck.internal.model.Event;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** A backend over a {@link PlainLock}. The calls for one claim must not overlap. */
final class PlainBackend implements LockBackend {
    private final String title;
    private final PlainLock lock;
    private final Guarantees guarantees;
    private final Duration timeout;
    private final Map<Claim, Held> held = new ConcurrentHashMap<>();

    /** A handle that has not been unlocked. {@code ended} is set once an extension has failed. */
    private record Held(ExecutorService thread, Handle handle, Grant grant, boolean ended) {
        boolean isLive() {
            long leaseNanos = grant.lease().toNanos();
            return !ended && System.nanoTime() - grant.since() < leaseNanos - Event.margin(leaseNanos);
        }
    }

    PlainBackend(String title, PlainLock lock, Guarantees guarantees, Duration timeout) {
        this.title = title;
        this.lock = lock;
        this.guarantees = guarantees;
        this.timeout = timeout;
    }

    @Override
    public Guarantees guarantees() {
        return guarantees;
    }

    @Override
    public Attempt acquire(Claim claim, Duration patience) {
        ExecutorService thread = Executors.newSingleThreadExecutor(Threads.factory("lock-tck-holder"));
        long since = System.nanoTime();
        try {
            Optional<Handle> handle = call(
                    thread,
                    "tryLock",
                    () -> Objects.requireNonNull(
                            lock.tryLock(claim.name(), claim.lease()), "it returned null instead of empty"));
            if (handle.isEmpty()) {
                return Attempt.held(Duration.ofMillis(10));
            }
            Grant grant = call(
                    thread,
                    "token",
                    () -> claim.granted(claim.lease(), handle.get().token().orElse(Event.NO_TOKEN), since));
            held.put(claim, new Held(thread, handle.get(), grant, false));
            return Attempt.granted(grant);
        } finally {
            if (!held.containsKey(claim)) {
                thread.shutdownNow();
            }
        }
    }

    /** Reports a grant as unknown if the lock cannot be extended. */
    @Override
    public Renewal renew(Collection<Grant> grants) {
        List<Grant> live = new ArrayList<>();
        List<Grant> ended = new ArrayList<>();
        for (Grant grant : grants) {
            Held own = held.get(grant.claim());
            if (own == null || own.ended) {
                ended.add(grant);
                continue;
            }
            Grant renewed = grant.renewed(System.nanoTime());
            boolean extended = false;
            try {
                extended = call(own.thread, "extend", () -> own.handle.extend(grant.lease()));
            } catch (LockStoreException e) {
                if (e.getCause() instanceof UnsupportedOperationException) {
                    continue;
                }
                if (own.isLive()) {
                    throw e;
                }
            }
            held.put(grant.claim(), new Held(own.thread, own.handle, renewed, !extended));
            (extended ? live : ended).add(extended ? renewed : grant);
        }
        return Renewal.of(live, ended);
    }

    /** An unlock has no result, so this returns whether the holder could still rely on its lock. */
    @Override
    public boolean release(Claim claim) {
        Held own = held.remove(claim);
        if (own == null) {
            return false;
        }
        boolean live = own.isLive();
        try {
            call(own.thread, "unlock", () -> {
                own.handle.unlock();
                return true;
            });
        } catch (LockStoreException e) {
            if (own.isLive()) {
                throw e;
            }
        } finally {
            own.thread.shutdownNow();
        }
        return live;
    }

    /** Ignores interrupts, so that no handle is lost. */
    private <T> T call(ExecutorService thread, String method, Callable<T> call) {
        CompletableFuture<T> result = new CompletableFuture<>();
        thread.execute(() -> {
            try {
                result.complete(call.call());
            } catch (Throwable e) {
                result.completeExceptionally(e);
            }
        });
        try {
            return result.orTimeout(timeout.toNanos(), TimeUnit.NANOSECONDS).join();
        } catch (CompletionException e) {
            throw new LockStoreException(
                    title,
                    method + ": " + e.getCause(),
                    "check the lock and its adapter",
                    /* mayHaveTakenEffect= */ true,
                    e.getCause());
        }
    }

    /** Unlocks the remaining handles. The store closes the lock's client. */
    @Override
    public void close() {
        for (Claim claim : List.copyOf(held.keySet())) {
            try {
                release(claim);
            } catch (LockStoreException e) {
                // The lock expires.
            }
        }
    }
}
