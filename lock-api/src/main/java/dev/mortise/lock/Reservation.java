package dev.mortise.lock;

import com.google.errorprone.annotations.CheckReturnValue;
import dev.mortise.lock.internal.engine.LeaseOptions;
import dev.mortise.lock.internal.recipe.ReservationId;
import dev.mortise.lock.internal.recipe.Reservations;
import dev.mortise.lock.spi.Claim;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/**
 * One or several names that are set aside until a deadline, such as a seat during its checkout. It has one {@link #id()}
 * for its whole life, and needs no living process. Immutable and thread-safe.
 *
 * <pre>{@code
 * String id = locks.lock("seat/7").tryReserve(Duration.ofMinutes(10)).orElseThrow().id();
 * // Later, in any process:
 * Reservation.Result result = locks.reservation(id).complete(leases -> pay(order, leases));
 * }</pre>
 *
 * <p>Until it ends, its names are held: acquires and other reservations of them are refused. Of simultaneous calls of
 * {@link #complete}, {@link #cancel} and {@link #extend}, one proceeds at a time. The deadline is read by the callers'
 * wall clocks, so it is accurate to their skew; exclusion does not depend on them.
 *
 * <p>After a {@link LockException} the call may or may not have taken effect, and is safe to repeat.
 */
@CheckReturnValue
public final class Reservation {
    /** What a call did. */
    public enum Result {
        /** The call took effect. */
        DONE,
        /** Nothing was changed, because another call is opening or using the reservation, or died doing so. Retry. */
        IN_USE,
        /** The reservation has expired, or was cancelled or completed earlier. This is final; your own data tells which. */
        ENDED
    }

    /** Decides whether a reservation is made, typically by a fenced read, and stores its id. */
    @FunctionalInterface
    public interface Opening<E extends Exception> {
        /** Returns false to reserve nothing. */
        boolean test(String id, Leases leases) throws E;
    }

    private final Reservations reservations;
    private final ReservationId id;
    private final LeaseOptions options;
    private final long patience;

    Reservation(Reservations reservations, ReservationId id, LeaseOptions options, long patience) {
        this.reservations = reservations;
        this.id = id;
        this.options = options;
        this.patience = patience;
    }

    /** URL-safe text for {@link LockClient#reservation}. It shows the names, and anyone who has it can use them. */
    public String id() {
        return id.text();
    }

    /** The reserved names, sorted. */
    public List<String> names() {
        return id.names();
    }

    /**
     * Returns this reservation with calls that wait for at most this long while it is {@linkplain Result#IN_USE in use}
     * or the store is unavailable. By default they wait only for a {@linkplain
     * dev.mortise.lock.spi.Guarantees#quarantines() quarantine}.
     */
    public Reservation withPatience(Duration patience) {
        return new Reservation(reservations, id, options, LeaseOptions.patience(patience));
    }

    /**
     * Reads the time until the deadline, without getting in the way of other calls.
     *
     * @return empty if the reservation has ended; zero if a call is still opening it, or using it past its
     *     deadline
     */
    public Optional<Duration> remaining() {
        return reservations.remaining(id, patience);
    }

    /** Moves the deadline to at least this long from now, so a repeated call adds nothing. */
    public Result extend(Duration time) throws InterruptedException {
        return result(reservations.extend(id, time, options, patience));
    }

    /** Ends the reservation, and frees its names. */
    public Result cancel() throws InterruptedException {
        return result(reservations.cancel(id, options, patience));
    }

    /**
     * Runs the body under renewed leases of the names, past the deadline if necessary, and then ends the reservation.
     * Each lease has a new token. If the body throws or the process dies, the reservation stands until its deadline.
     * It can also stand after a body that succeeded, so the body must check that its work is still to be done.
     *
     * @throws LeaseLostException as {@link DistributedLock#run}; the reservation may still stand
     */
    public <E extends Exception> Result complete(LockSet.Body<E> body) throws E, InterruptedException {
        Objects.requireNonNull(body, "body");
        return result(reservations.<E>complete(id, options, patience, body::run));
    }

    private static Result result(Reservations.Status status) {
        return switch (status) {
            case DONE -> Result.DONE;
            case IN_USE -> Result.IN_USE;
            case ENDED -> Result.ENDED;
        };
    }

    @Override
    public String toString() {
        return "reservation of " + names().stream().map(Claim::printable).toList();
    }
}
