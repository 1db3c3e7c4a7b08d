package dev.mortise.lock;

import com.google.errorprone.annotations.CheckReturnValue;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.spi.Claim;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * A name to be locked, and the terms of its leases. Holds no state: made from {@link LockClient#lock}, as often as one
 * likes, and shared by any threads.
 *
 * <p><b>Waiting.</b> A call waits for its <em>patience</em>, counted from the call, and asks the store whatever the
 * patience. Callers that wait for one name in one client form a line, first come first served, whose head alone talks to
 * the store; two clients, also of one process, do not share a line. An interrupt ends a wait with {@link
 * InterruptedException}, and nothing is left behind in the store.
 *
 * <p><b>Turns.</b> A lease that is released within a tenth of a second may go to the next in line without a word to the store,
 * whose claim then serves one lease after the other, each with a larger token. So many at most are four leases, all of the
 * same length and asked for before the claim was: to others it is one holder, as if the line had sent one of its own for all of
 * them. What befalls the claim in that time is found out by whoever has the lock then. There are no turns where {@linkplain
 * dev.mortise.lock.spi.Guarantees#claimPerLease() each lease needs a claim}.
 *
 * <p><b>Errors.</b> A lock that somebody else holds gives an empty result. A wait retries {@linkplain
 * LockStoreException#isTransient() transient} failures until its patience ends or, without one, until the {@linkplain
 * LockClient.Builder#outageLimit outage limit}; it then throws the last {@link LockStoreException}. A permanent failure,
 * or any failure without patience, is thrown at once. The client undoes whatever a failed request may have acquired.
 * {@link IllegalStateException} means that the client is closed.
 */
@CheckReturnValue
public final class DistributedLock {
    private final Engine engine;
    private final UnaryOperator<Duration> checkLease;
    private final String name;
    private final Duration lease;
    private final long holdAtMost;

    DistributedLock(UnaryOperator<Duration> checkLease, Engine engine, String name, Duration lease, long holdAtMost) {
        this.checkLease = checkLease;
        this.engine = engine;
        this.name = name;
        this.lease = lease;
        this.holdAtMost = holdAtMost;
    }

    public String name() {
        return name;
    }

    /**
     * The same lock with another lease: how long the store keeps the lock for a holder that stops renewing. It is
     * raised to the store's minimum and rounded up to its unit. A lease below two call timeouts may be lost to a
     * single renewal that gets no response.
     *
     * @throws IllegalArgumentException if it is above the store's maximum, or below both one second and four call
     *     timeouts
     */
    public DistributedLock withLease(Duration lease) {
        return new DistributedLock(checkLease, engine, name, checkLease.apply(lease), holdAtMost);
    }

    /**
     * The same lock, whose leases end by themselves one lease after they were acquired, as if by {@link #holdAtMost}.
     * Where the store's own lease is shorter, it is renewed underneath until then.
     */
    public DistributedLock withoutRenewal() {
        return holdAtMost(lease);
    }

    /**
     * The same lock, whose leases end at most this long after they were acquired, however long the holder needs: he is
     * told as of any {@linkplain Loss loss}.
     *
     * @throws IllegalArgumentException if it is not positive
     */
    public DistributedLock holdAtMost(Duration most) {
        if (most.isNegative() || most.isZero()) {
            throw new IllegalArgumentException("holdAtMost must be positive: " + most);
        }
        return new DistributedLock(checkLease, engine, name, lease, Nanos.of(most));
    }

    private Terms terms() {
        return new Terms(lease, holdAtMost);
    }

    private static long patience(Duration patience) {
        if (patience.isNegative()) {
            throw new IllegalArgumentException("patience must not be negative: " + patience);
        }
        return Nanos.of(patience);
    }

    /**
     * Asks once, without waiting for a release or for others in this client. If this client holds the lock itself, the
     * store is not asked.
     *
     * @return the lease, or empty if the lock is held
     */
    public Optional<Lease> tryAcquire() throws InterruptedException {
        return engine.acquire(name, terms(), false, 0);
    }

    /**
     * Waits for at most {@code patience}. The answer comes within that and one call timeout.
     *
     * @return the lease, or empty if the lock was held all that time
     */
    public Optional<Lease> tryAcquire(Duration patience) throws InterruptedException {
        return engine.acquire(name, terms(), true, patience(patience));
    }

    /** Waits until the lock is free, unless the store stays unavailable for the outage limit. */
    public Lease acquire() throws InterruptedException {
        return engine.acquire(name, terms(), true, Nanos.FOREVER)
                .orElseThrow(() ->
                        new IllegalStateException("73 years were not enough to acquire " + Claim.printable(name)));
    }

    /**
     * As {@link #tryAcquire(Duration)}, without a thread of the caller. A lease that arrives when the future is complete
     * already, by a cancel, a timeout or in any other way, is released; completing it ends the wait.
     */
    public CompletableFuture<Optional<Lease>> tryAcquireAsync(Duration patience) {
        return engine.acquireAsync(name, terms(), patience(patience));
    }

    /**
     * Waits for the lock, runs the body, and releases.
     *
     * @throws LeaseLostException after the body, if the lease was lost meanwhile: what the body did may have been done
     *     beside another holder. If the body threw, that is thrown, with the loss as a suppressed exception
     */
    public <E extends Exception> void run(LockBody<E> body) throws E, InterruptedException {
        boolean unused = call(returningTrue(body));
    }

    /**
     * As {@link #run}, but gives up at once if the lock is held.
     *
     * @return false if the lock is held and the body was not run
     */
    public <E extends Exception> boolean tryRun(LockBody<E> body) throws E, InterruptedException {
        return tryRun(Duration.ZERO, body);
    }

    /**
     * As {@link #run}, but waits for at most {@code patience}.
     *
     * @return false if the lock was held all that time and the body was not run
     */
    public <E extends Exception> boolean tryRun(Duration patience, LockBody<E> body) throws E, InterruptedException {
        return tryCall(patience, returningTrue(body)).isPresent();
    }

    /** As {@link #run}, and returns the body's result, which may be null. */
    public <T extends @Nullable Object, E extends Exception> T call(LockFunction<T, E> body)
            throws E, InterruptedException {
        Objects.requireNonNull(body, "body");
        return engine.call(acquire(), body);
    }

    /** As {@link #tryCall(Duration, LockFunction)}, but gives up at once if the lock is held. */
    public <T, E extends Exception> Optional<T> tryCall(LockFunction<T, E> body) throws E, InterruptedException {
        return tryCall(Duration.ZERO, body);
    }

    /**
     * As {@link #call}, but waits for at most {@code patience}.
     *
     * @return the body's result, or empty if the lock was held all that time and the body was not run
     * @throws NullPointerException after the release, if the body returned null: an empty result would hide that it
     *     ran
     */
    public <T, E extends Exception> Optional<T> tryCall(Duration patience, LockFunction<T, E> body)
            throws E, InterruptedException {
        Objects.requireNonNull(body, "body");
        Optional<Lease> lease = tryAcquire(patience);
        if (lease.isEmpty()) {
            return Optional.empty();
        }
        return Optional.of(Objects.requireNonNull(
                engine.call(lease.get(), body),
                "the body of tryCall ran and returned null; return a value, or use tryRun"));
    }

    private static <E extends Exception> LockFunction<Boolean, E> returningTrue(LockBody<E> body) {
        Objects.requireNonNull(body, "body");
        return lease -> {
            body.run(lease);
            return true;
        };
    }

    /**
     * Takes over a lease that was {@linkplain Lease#detach() detached}, ahead of everybody who waits, with a new, larger
     * token. A ticket works once. After a {@link LockStoreException} call again with the same ticket: it is then the same
     * heir that asks.
     *
     * @return the lease, or empty if the ticket was used, or its lease has ended
     * @throws IllegalArgumentException if the ticket is damaged, or for another name
     */
    public Optional<Lease> adopt(String ticket) {
        Ticket parsed = Ticket.parse(ticket);
        if (!parsed.name().equals(name)) {
            throw new IllegalArgumentException("ticket is for another lock than '" + Claim.printable(name) + "'");
        }
        return engine.adopt(parsed, ticket, terms());
    }

    @Override
    public String toString() {
        return "lock '" + Claim.printable(name) + "' in " + engine.store();
    }
}
