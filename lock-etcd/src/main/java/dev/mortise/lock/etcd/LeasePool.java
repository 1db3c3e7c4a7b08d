package dev.mortise.lock.etcd;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import dev.mortise.lock.etcd.internal.transport.Failures;
import dev.mortise.lock.etcd.internal.transport.Requests;
import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.internal.concurrent.Deadline;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * This client's etcd leases, by the requested length. A lease is kept alive only on behalf of a claim, and expires
 * when it has none. Thread-safe.
 */
final class LeasePool {

    @GuardedBy("this")
    private final Map<Long, List<SharedLease>> leases = new HashMap<>();

    /** The requests in progress: grants by length, and keep-alives by lease. */
    private final Map<Object, CountDownLatch> inProgress = new ConcurrentHashMap<>();

    private final Requests requests;
    private final LongSupplier ticker;

    LeasePool(Requests requests, LongSupplier ticker) {
        this.requests = requests;
        this.ticker = ticker;
    }

    /** Reserves a key on a lease that has about three quarters of its length left. */
    SharedLease take(long seconds, Deadline limit) throws StoreFailure, InterruptedException {
        while (true) {
            SharedLease lease = reserve(seconds);
            if (lease == null) {
                once(seconds, limit, () -> grant(seconds, limit));
                continue;
            }
            boolean usable = false;
            try {
                usable = refresh(lease, limit);
            } finally {
                if (!usable) {
                    lease.freeKey();
                }
            }
            if (usable) {
                return lease;
            }
        }
    }

    /** A lease outside the pool, for one claim. */
    SharedLease takeUnshared(long seconds, Deadline limit) throws StoreFailure, InterruptedException {
        long sent = ticker.getAsLong();
        return new SharedLease(requests.grant(seconds).await(limit), sent);
    }

    /** Sends a keep-alive if a quarter of the lease has passed. Returns false if the lease has ended. */
    boolean refresh(SharedLease lease, Deadline limit) throws StoreFailure, InterruptedException {
        long now = ticker.getAsLong();
        while (!lease.isGone() && lease.age(now) > lease.nanos() / 4) {
            once(lease, limit, () -> {
                long sent = ticker.getAsLong();
                lease.answered(sent, requests.keepAlive(lease.id()).await(limit));
            });
        }
        return !lease.isGone();
    }

    private void grant(long seconds, Deadline limit) throws StoreFailure, InterruptedException {
        SharedLease granted = reserve(seconds);
        if (granted != null) {
            granted.freeKey();
            return; // Another thread's grant has just finished.
        }
        granted = takeUnshared(seconds, limit);
        synchronized (this) {
            leases.values().forEach(some -> some.removeIf(this::hasEnded));
            leases.values().removeIf(List::isEmpty);
            leases.computeIfAbsent(seconds, any -> new ArrayList<>()).add(granted);
        }
    }

    private synchronized @Nullable SharedLease reserve(long seconds) {
        for (SharedLease lease : leases.getOrDefault(seconds, List.of())) {
            if (!hasEnded(lease) && lease.reserveKey()) {
                return lease;
            }
        }
        return null;
    }

    /** The pooled leases that this client has kept alive lately. */
    synchronized List<SharedLease> live() {
        return leases.values().stream()
                .flatMap(List::stream)
                .filter(lease -> !hasEnded(lease))
                .toList();
    }

    private boolean hasEnded(SharedLease lease) {
        return lease.isGone() || lease.age(ticker.getAsLong()) > lease.nanos();
    }

    private interface Request {
        void run() throws StoreFailure, InterruptedException;
    }

    /** Runs the request, or waits for the thread that is already running it. The caller then rechecks its condition. */
    private void once(Object key, Deadline limit, Request request) throws StoreFailure, InterruptedException {
        if (limit.isOver()) {
            throw Failures.timeout(requests.transport().server(), Effect.NONE);
        }
        CountDownLatch own = new CountDownLatch(1);
        CountDownLatch other = inProgress.putIfAbsent(key, own);
        if (other != null) {
            limit.await(other::await, () -> false);
            return;
        }
        try {
            request.run();
        } finally {
            inProgress.remove(key);
            own.countDown();
        }
    }
}
