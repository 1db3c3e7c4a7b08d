package dev.mortise.lock.tck.internal.rules;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Threads;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.TcpProxy;
import dev.mortise.lock.tck.internal.model.Delays;
import dev.mortise.lock.tck.internal.model.Durations;
import dev.mortise.lock.tck.internal.model.Event;
import dev.mortise.lock.tck.internal.scenario.Names;
import java.time.Duration;
import java.util.Collection;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.IntStream;

/**
 * The fixture for the dedicated test of one rule: clients, lock names, time limits and common calls. A test reports a
 * broken rule by throwing {@link AssertionError}. Thread-safe.
 */
public final class Trial implements AutoCloseable {
    /** The test setup lacks something that the rule needs. */
    static final class Untestable extends Exception {
        private static final long serialVersionUID = 1;

        Untestable(String reason) {
            super(reason);
        }
    }

    interface Indexed {
        void run(int index) throws Exception;
    }

    private static final int THREADS = 4;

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

    Settings settings() {
        return settings;
    }

    Guarantees guarantees() {
        return guarantees;
    }

    Faults faults() throws Untestable {
        return store.faults().orElseThrow(() -> new Untestable("this test setup cannot inject faults"));
    }

    Collection<TcpProxy> proxies() {
        return store.faults().map(Faults::clientProxies).orElse(List.of());
    }

    /**
     * Scales a number of seconds by {@code mortise.tck.scale}. At the default scale, {@link Delays#longest()} is ten
     * seconds.
     */
    Duration seconds(double seconds) {
        return Duration.ofNanos((long) (settings.delays().longest().toNanos() * seconds / 10));
    }

    /** The nearest lease that the store offers. */
    Duration lease(int seconds) {
        return Delays.fit(seconds(seconds), guarantees);
    }

    /** A time that is long enough for a reconnect, and for a stray claim to expire. */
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
                .label("web-1.example:4711:tck")
                .build();
        closeLater(client);
        return client;
    }

    /** Acquires a lock with a new name. */
    Lease hold(LockClient client) throws InterruptedException {
        return await(client.lock(newName()).tryAcquireAsync(seconds(10)), seconds(30), "acquiring a free lock")
                .orElseThrow(() -> new AssertionError("a free lock was reported as held"));
    }

    /** Starts a wait that outlasts any trial, and releases the lock as soon as it is granted. */
    CompletableFuture<Void> startWaiter(LockClient client, String name) {
        return client.lock(name)
                .tryAcquireAsync(Duration.ofDays(1))
                .thenAccept(lease -> lease.orElseThrow().close());
    }

    static <T> T await(Future<T> future, Duration limit, String what) throws InterruptedException {
        try {
            return future.get(limit.toNanos(), TimeUnit.NANOSECONDS);
        } catch (TimeoutException e) {
            throw new AssertionError(what + " took longer than " + Durations.text(limit), e);
        } catch (ExecutionException e) {
            throw new AssertionError(
                    what + " failed: "
                            + (e.getCause() instanceof LockStoreException known ? known.getMessage() : e.getCause()),
                    e);
        }
    }

    /** A backend that closes with the trial. */
    LockBackend connect() {
        LockBackend backend = store.connect();
        closeLater(backend);
        return backend;
    }

    /** A client that closes with the trial. */
    LockClient client(LockBackend backend, Duration lease) {
        Duration quarter = lease.dividedBy(4);
        Duration timeout = seconds(5);
        LockClient client = LockClient.builder(backend)
                .lease(lease)
                .callTimeout(quarter.compareTo(timeout) < 0 ? quarter : timeout)
                .label("web-1.example:4711:tck")
                .build();
        closeLater(client);
        return client;
    }

    /** A lease whose end a trial can wait for. */
    Duration shortLease() {
        return settings.delays().shortLease(guarantees, 4);
    }

    Duration longLease() {
        return settings.delays().longLease(guarantees);
    }

    /** A claim with a new owner. */
    Claim claim(String name) {
        return claim(name, longLease());
    }

    public static Claim claim(String name, Duration lease) {
        return Claim.of(name, Names.newOwner(), lease);
    }

    static Optional<Grant> tryAcquire(LockBackend backend, String name, Duration lease) throws InterruptedException {
        return backend.acquire(claim(name, lease), Duration.ZERO).grant();
    }

    static Grant acquire(LockBackend backend, String name, Duration lease) throws InterruptedException {
        return tryAcquire(backend, name, lease)
                .orElseThrow(() -> new AssertionError("the free lock " + Names.show(name) + " was not granted"));
    }

    static Grant acquire(LockBackend backend, Claim claim) throws InterruptedException {
        return backend.acquire(claim, Duration.ZERO)
                .grant()
                .orElseThrow(() -> new AssertionError("a free lock was not granted: " + claim));
    }

    /** Polls until the lock is granted; fails if a request sent after {@code latest} is refused. */
    Grant acquireBy(long latest, LockBackend backend, String name, String failure) throws InterruptedException {
        while (true) {
            long sent = System.nanoTime();
            Optional<Grant> grant = tryAcquire(backend, name, longLease());
            if (grant.isPresent()) {
                return grant.get();
            }
            require(sent - latest < 0, failure);
            pause(0.05);
        }
    }

    /** The latest end of a lease that began before now, by the declaration and with some slack. */
    long latestEnd(Duration lease) {
        long freed = guarantees.freedWithin(lease).toNanos();
        return System.nanoTime()
                + freed
                + Event.margin(freed)
                + settings.delays().shortLease().toNanos();
    }

    /** Whether the holder's deadline has passed. */
    public static boolean overdue(Grant grant) {
        long lease = grant.lease().toNanos();
        return System.nanoTime() - grant.since() >= lease - Event.margin(lease);
    }

    static void sleepUntil(long nanoTime) throws InterruptedException {
        TimeUnit.NANOSECONDS.sleep(nanoTime - System.nanoTime());
    }

    /** Runs the call on a new thread. */
    static <T> FutureTask<T> start(Callable<T> call) {
        FutureTask<T> task = new FutureTask<>(call);
        Threads.start("lock-tck", task);
        return task;
    }

    /** Runs the task for each index below {@code count}, on up to four threads. */
    static void inParallel(int count, Indexed task) throws Exception {
        List<Parallel.Task> threads = IntStream.range(0, Math.min(count, THREADS))
                .<Parallel.Task>mapToObj(first -> () -> {
                    for (int i = first; i < count; i += THREADS) {
                        task.run(i);
                    }
                })
                .toList();
        Parallel.run(threads);
    }

    /**
     * Returns the failure for a step that a slow machine can spoil. The rule is then run once more, as after a timeout.
     */
    static LockStoreException unconfirmed(String step) {
        return LockStoreException.transientFailure(
                "the store", step + " was not confirmed within the lease", "raise mortise.tck.scale", true, null);
    }

    static void require(boolean condition, String failure) {
        if (!condition) {
            throw new AssertionError(failure);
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
        // Recurse, so that one failure does not leave the other resources open.
        if (!resources.isEmpty()) {
            try {
                resources.pop().close();
            } finally {
                close();
            }
        }
    }
}
