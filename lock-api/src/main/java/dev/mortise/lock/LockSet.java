package dev.mortise.lock;

import com.google.errorprone.annotations.CheckReturnValue;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.internal.engine.Engine;
import dev.mortise.lock.internal.engine.EngineContext;
import dev.mortise.lock.internal.engine.LeaseOptions;
import dev.mortise.lock.internal.recipe.ReservationId;
import dev.mortise.lock.internal.recipe.Reservations;
import dev.mortise.lock.internal.recipe.SetNames;
import dev.mortise.lock.spi.Claim;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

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
    /** Work to be done while all names are held. */
    @FunctionalInterface
    public interface Body<E extends Exception> {
        void run(Leases leases) throws E;
    }

    private final Engine engine;
    private final Reservations reservations;
    private final List<String> names;
    private final LeaseOptions options;

    LockSet(Engine engine, Reservations reservations, Collection<String> names, LeaseOptions options) {
        this.engine = engine;
        this.reservations = reservations;
        this.names = SetNames.sorted(names);
        this.options = options;
    }

    /** Returns this set with another lease length; see {@link DistributedLock#withLease}. */
    public LockSet withLease(Duration lease) {
        return new LockSet(
                engine, reservations, names, options.withLease(engine.context().requireLease(lease)));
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
        Leases leases = acquire();
        engine.<E>run(leases, () -> body.run(leases));
    }

    /** As {@link #run}, but tries each name once, and returns false if one of them is held. */
    public <E extends Exception> boolean tryRun(Body<E> body) throws E, InterruptedException {
        return tryRun(Duration.ZERO, body);
    }

    /** As {@link #run}, but returns false if the names were not acquired within {@code patience}. */
    public <E extends Exception> boolean tryRun(Duration patience, Body<E> body) throws E, InterruptedException {
        Objects.requireNonNull(body, "body");
        Optional<Leases> leases = tryAcquire(patience);
        if (leases.isPresent()) {
            engine.<E>run(leases.get(), () -> body.run(leases.get()));
        }
        return leases.isPresent();
    }

    /**
     * Reserves all names for this long, or none of them. It tries each name once, and does not wait for a holder. It does
     * wait for a {@linkplain dev.mortise.lock.spi.Guarantees#quarantines() quarantine}, which lasts about one lease after a
     * crash on etcd.
     *
     * @return empty if a name is held or reserved
     * @throws IllegalStateException if the store has no hand-over
     * @throws IllegalArgumentException if the time is not positive, or longer than the store's longest lease
     * @throws LockStoreException if the store did not respond; the client releases the names
     */
    public Optional<Reservation> tryReserve(Duration time) throws InterruptedException {
        return this.<RuntimeException>reserve(time, null);
    }

    /**
     * As {@link #tryReserve(Duration)}, but first runs {@code opening} under ordinary leases of the names. If it returns
     * false or throws, the names are free again at once. The time counts from its end. Until then, a call with the id
     * is {@linkplain Reservation.Result#IN_USE in use}.
     */
    public <E extends Exception> Optional<Reservation> tryReserve(Duration time, Reservation.Opening<E> opening)
            throws E, InterruptedException {
        return reserve(time, Objects.requireNonNull(opening, "opening"));
    }

    private <E extends Exception> Optional<Reservation> reserve(Duration time, Reservation.@Nullable Opening<E> opening)
            throws E, InterruptedException {
        ReservationId id = ReservationId.create(names);
        return reservations.<E>reserve(
                        id, time, options, opening == null ? null : leases -> opening.test(id.text(), leases))
                ? Optional.of(new Reservation(reservations, id, options, 0))
                : Optional.empty();
    }

    private Optional<Leases> acquire(long patience) throws InterruptedException {
        EngineContext context = engine.context();
        long end = context.now() + patience;
        while (true) {
            List<Lease> held = new ArrayList<>();
            try {
                for (String name : names) {
                    long left = patience == Nanos.FOREVER ? patience : Math.max(0, end - context.now());
                    Optional<Lease> lease = engine.acquire(name, options, left);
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
