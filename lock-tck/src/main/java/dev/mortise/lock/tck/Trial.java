package dev.mortise.lock.tck;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Guarantees;
import java.time.Duration;
import java.util.Collection;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * The clients, names and time limits for one test of chapter 8 or 9. A broken rule is an {@link AssertionError}.
 */
final class Trial implements AutoCloseable {
    /** The test setup lacks something that the rule needs. */
    static final class Untestable extends Exception {
        private static final long serialVersionUID = 1;

        Untestable(String reason) {
            super(reason);
        }
    }

    private final Deque<AutoCloseable> resources = new ConcurrentLinkedDeque<>();
    private final Store store;
    private final Settings settings;
    private final Guarantees guarantees;

    Trial(Store store, Settings settings, Guarantees guarantees) {
        this.store = store;
        this.settings = settings;
        this.guarantees = guarantees;
    }

    Store store() {
        return store;
    }

    Faults faults() throws Untestable {
        return store.faults().orElseThrow(() -> new Untestable("this test setup cannot inject faults"));
    }

    Collection<TcpProxy> proxies() {
        return store.faults().map(Faults::clientProxies).orElse(List.of());
    }

    /** So many seconds at the default scale, at which {@link Delays#longest()} is ten. */
    Duration seconds(double seconds) {
        return Duration.ofNanos((long) (settings.delays().longest().toNanos() * seconds / 10));
    }

    /** The nearest lease that the store offers. */
    Duration lease(int seconds) {
        return Delays.fit(seconds(seconds), guarantees);
    }

    /** Long enough for a reconnect, and for a stray claim to expire. */
    Duration recovery(LockClient client) {
        return guarantees.freedWithin(client.lease()).plus(seconds(20));
    }

    void pause(double seconds) throws InterruptedException {
        TimeUnit.NANOSECONDS.sleep(seconds(seconds).toNanos());
    }

    String newName() {
        return settings.prefix() + UUID.randomUUID().toString().substring(24);
    }

    /** Resources close in reverse order. */
    void closeLater(AutoCloseable resource) {
        resources.push(resource);
    }

    LockClient client(int leaseSeconds) {
        Duration lease = lease(leaseSeconds);
        Duration timeout = Collections.min(List.of(seconds(3), lease.dividedBy(4)));
        LockClient client = LockClient.builder(store.connect(seconds(3)))
                .lease(lease)
                .callTimeout(timeout)
                .label("tck")
                .build();
        closeLater(client);
        return client;
    }

    /** Acquires a new name. */
    Lease hold(LockClient client) throws InterruptedException {
        return await(client.lock(newName()).tryAcquireAsync(seconds(10)), seconds(30), "acquiring a free lock")
                .orElseThrow(() -> new AssertionError("a free lock was reported as held"));
    }

    /** Waits for longer than any trial lasts, and releases the lock as soon as it has it. */
    CompletableFuture<Void> startWaiter(LockClient client, String name) {
        return client.lock(name)
                .tryAcquireAsync(Duration.ofDays(1))
                .thenAccept(lease -> lease.orElseThrow().close());
    }

    static <T> T await(Future<T> future, Duration limit, String what) throws InterruptedException {
        try {
            return future.get(limit.toNanos(), TimeUnit.NANOSECONDS);
        } catch (TimeoutException e) {
            throw new AssertionError(what + " took longer than " + Report.text(limit), e);
        } catch (ExecutionException e) {
            throw new AssertionError(
                    what + " failed: "
                            + (e.getCause() instanceof LockStoreException known ? known.getMessage() : e.getCause()),
                    e);
        }
    }

    static void requireHeld(List<Lease> leases, String when) {
        long lost = leases.stream().filter(lease -> !lease.isHeld()).count();
        if (lost > 0) {
            throw new AssertionError(lost + " of " + leases.size() + " leases were lost " + when);
        }
    }

    @Override
    public void close() throws Exception {
        // By recursion, so that one failure does not leave the rest open.
        if (!resources.isEmpty()) {
            try {
                resources.pop().close();
            } finally {
                close();
            }
        }
    }
}
