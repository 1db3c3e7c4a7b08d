package dev.mortise.lock;

import com.google.errorprone.annotations.CheckReturnValue;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.spi.Claim;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/**
 * Several names that are locked together: a call returns all of their leases or none. Immutable and thread-safe.
 *
 * <pre>{@code
 * locks.all(from, to).run(leases -> bank.transfer(from, leases.get(from).token(), to, leases.get(to).token()));
 * }</pre>
 *
 * <p>Every client acquires the names in {@link String#compareTo} order, so overlapping sets cannot deadlock. The
 * acquisition is not atomic: earlier names are held during the wait for later ones. Taking a set while holding another
 * lock can still deadlock. Waiting, interrupts and errors are those of {@link DistributedLock}.
 */
@CheckReturnValue
public final class LockSet {
    private static final int MOST_NAMES = 32;

    /** Work to be done while all names are held. */
    @FunctionalInterface
    public interface Body<E extends Exception> {
        void run(Leases leases) throws E;
    }

    private final Engine engine;
    private final List<String> names;
    private final LeaseOptions options;

    LockSet(Engine engine, Collection<String> names, LeaseOptions options) {
        this.engine = engine;
        // All versions of Mortise must use this order, or their clients can deadlock each other.
        this.names = names.stream().map(Claim::requireName).distinct().sorted().toList();
        this.options = options;
        if (this.names.isEmpty() || this.names.size() > MOST_NAMES) {
            throw new IllegalArgumentException("a set must have 1 to " + MOST_NAMES + " different names, not "
                    + this.names.size() + "; for more, lock one name that stands for all of them");
        }
    }

    /** Returns this set with another lease length; see {@link DistributedLock#withLease}. */
    public LockSet withLease(Duration lease) {
        return new LockSet(engine, names, new LeaseOptions(engine.context().requireLease(lease), options.holdAtMost()));
    }

    /** Tries each name once, and returns empty if one of them is held. */
    public Optional<Leases> tryAcquire() throws InterruptedException {
        return acquire(0);
    }

    /**
     * Waits for at most {@code patience} in total, and returns empty if a name was still held then.
     *
     * @throws LeaseLostException if an earlier name was lost during the wait, and no time is left to start again
     */
    public Optional<Leases> tryAcquire(Duration patience) throws InterruptedException {
        return acquire(LeaseOptions.patience(patience));
    }

    /** Waits until all names are held. */
    public Leases acquire() throws InterruptedException {
        return acquire(Nanos.FOREVER).orElseThrow();
    }

    /** As {@link DistributedLock#run}: throws after the body if any lease was lost. */
    public <E extends Exception> void run(Body<E> body) throws E, InterruptedException {
        Objects.requireNonNull(body, "body");
        run(acquire(), body);
    }

    /** As {@link #run}, but returns false if the names were not acquired within {@code patience}. */
    public <E extends Exception> boolean tryRun(Duration patience, Body<E> body) throws E, InterruptedException {
        Objects.requireNonNull(body, "body");
        Optional<Leases> leases = tryAcquire(patience);
        if (leases.isPresent()) {
            run(leases.get(), body);
        }
        return leases.isPresent();
    }

    private <E extends Exception> void run(Leases leases, Body<E> body) throws E {
        try (leases) {
            boolean unused = runInside(leases, 0, body);
        }
    }

    /** Nests the body in each lease, so that a closing client keeps every name until the body returns. */
    private <E extends Exception> boolean runInside(Leases leases, int index, Body<E> body) throws E {
        if (index == names.size()) {
            body.run(leases);
            return true;
        }
        return engine.<Boolean, E>call(leases.inOrder().get(index), lease -> runInside(leases, index + 1, body));
    }

    private Optional<Leases> acquire(long patience) throws InterruptedException {
        EngineContext context = engine.context();
        long end = context.now() + patience;
        while (true) {
            List<Lease> held = new ArrayList<>();
            try {
                for (String name : names) {
                    long left = patience == Nanos.FOREVER ? patience : Math.max(0, end - context.now());
                    Optional<Lease> lease = engine.acquire(name, options, true, left);
                    if (lease.isEmpty()) {
                        return Optional.empty();
                    }
                    held.add(lease.get());
                }
                Leases leases = new Leases(held);
                if (leases.isHeld()) {
                    held.clear();
                    return Optional.of(leases);
                }
                if (Nanos.reached(context.now(), end)) {
                    leases.ensureHeld();
                }
            } finally {
                new Leases(held).close();
            }
        }
    }

    @Override
    public String toString() {
        return "locks " + names.stream().map(Claim::printable).toList() + " in " + engine.store();
    }
}
