package dev.mortise.lock.tck;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/** The SPI calls that the trials of chapter 9 share. A broken rule is an {@link AssertionError}. For any thread. */
record Calls(Trial trial, Settings settings, Guarantees guarantees) {
    private static final int THREADS = 4;

    interface Indexed {
        void run(int index) throws Exception;
    }

    /** A backend that closes with the trial. */
    LockBackend connect() {
        LockBackend backend = trial.store().connect();
        trial.closeLater(backend);
        return backend;
    }

    /** A client that closes with the trial. */
    LockClient client(LockBackend backend, Duration lease) {
        Duration quarter = lease.dividedBy(4);
        Duration timeout = trial.seconds(5);
        LockClient client = LockClient.builder(backend)
                .lease(lease)
                .callTimeout(quarter.compareTo(timeout) < 0 ? quarter : timeout)
                .label("tck")
                .build();
        trial.closeLater(client);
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

    static Claim claim(String name, Duration lease) {
        return Claim.of(name, "tck~" + UUID.randomUUID(), lease);
    }

    static Optional<Grant> tryAcquire(LockBackend backend, String name, Duration lease) throws InterruptedException {
        return backend.acquire(claim(name, lease), Duration.ZERO).grant();
    }

    static Grant acquire(LockBackend backend, String name, Duration lease) throws InterruptedException {
        return tryAcquire(backend, name, lease)
                .orElseThrow(() -> new AssertionError("the free lock " + Names.show(name) + " was not granted"));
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
            trial.pause(0.05);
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
    static boolean overdue(Grant grant) {
        long lease = grant.lease().toNanos();
        return System.nanoTime() - grant.since() >= lease - Event.margin(lease);
    }

    static void sleepUntil(long nanoTime) throws InterruptedException {
        TimeUnit.NANOSECONDS.sleep(nanoTime - System.nanoTime());
    }

    /** Runs the indexes from zero on up to four threads. */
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

    /** A step that a slow machine can spoil. The rule is run once more, as after a timeout. */
    static LockStoreException unconfirmed(String step) {
        return LockStoreException.transientFailure(
                "the store", step + " was not confirmed within the lease", "raise mortise.tck.scale", true, null);
    }

    static void require(boolean condition, String failure) {
        if (!condition) {
            throw new AssertionError(failure);
        }
    }
}
