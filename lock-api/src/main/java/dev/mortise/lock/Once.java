package dev.mortise.lock;

import com.google.errorprone.annotations.CheckReturnValue;
import dev.mortise.lock.internal.Owners;
import dev.mortise.lock.internal.engine.Engine;
import dev.mortise.lock.internal.engine.EngineContext;
import dev.mortise.lock.internal.engine.LeaseOptions;
import dev.mortise.lock.internal.recipe.DetachedClaims;
import dev.mortise.lock.internal.recipe.Inspection;
import dev.mortise.lock.internal.recipe.Patience;
import dev.mortise.lock.internal.recipe.ReportedCall;
import dev.mortise.lock.spi.Claim;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
import java.util.Objects;

/**
 * Work that is done once although it is requested several times, such as a webhook's event. Immutable and thread-safe.
 *
 * <pre>{@code
 * Outcome outcome = locks.once("webhook/" + eventId, Duration.ofDays(3)).run(lease -> handle(event));
 * }</pre>
 *
 * <p>The body runs under the lock {@code NAME#once}. When it returns, that lock's claim becomes a record of the success,
 * which expires after the given time; a database keeps the free row until it is pruned. A body that throws, crashes or loses its lease is not remembered, so
 * the next call runs it. The same holds if the store stays unavailable between the body and the record; the outcome is
 * then {@link Outcome#RAN}, and a warning is logged.
 */
@CheckReturnValue
public final class Once {
    private static final Logger LOG = System.getLogger("dev.mortise.lock");
    private static final String ALTERNATIVE = "record finished work in your own data, under an ordinary lock";

    private final Engine engine;
    private final EngineContext context;
    private final Inspection inspection;
    private final DetachedClaims claims;
    private final String name;
    private final Duration memory;
    private final LeaseOptions options;

    Once(
            Engine engine,
            Inspection inspection,
            DetachedClaims claims,
            String name,
            Duration memory,
            LeaseOptions options) {
        this.engine = engine;
        this.context = engine.context();
        context.requireHandover("remember finished work", ALTERNATIVE);
        this.inspection = inspection;
        this.claims = claims;
        this.name = Claim.requireName(name);
        this.memory = claims.requireTime(memory);
        this.options = options;
        Claim.requireName(lockName());
    }

    private String lockName() {
        return name + "#once";
    }

    /** Returns this work with another lease length, which is how long a crashed body makes other calls busy. */
    public Once withLease(Duration lease) {
        return new Once(engine, inspection, claims, name, memory, options.withLease(context.requireLease(lease)));
    }

    /**
     * Runs the body, unless it has succeeded or is running elsewhere. On a store with a {@linkplain
     * dev.mortise.lock.spi.Guarantees#quarantines() quarantine}, the first call after a crash waits for that.
     *
     * @throws LockStoreException if the store did not respond; the body has not run
     * @throws LeaseLostException as {@link DistributedLock#run}
     */
    public <E extends Exception> Outcome run(LockBody<E> body) throws E, InterruptedException {
        return run(Duration.ZERO, body);
    }

    /** As {@link #run(LockBody)}, but waits for at most {@code patience} while the body runs elsewhere. */
    public <E extends Exception> Outcome run(Duration patience, LockBody<E> body) throws E, InterruptedException {
        Objects.requireNonNull(body, "body");
        Patience limit = new Patience(context, LeaseOptions.patience(patience));
        ReportedCall call = new ReportedCall(engine, lockName());
        while (true) {
            Inspection.Tried tried = call.reportingFailure(
                    () -> limit.retrying(() -> inspection.acquireOrFindHolder(lockName(), options)));
            tried.lease().ifPresent(call::acquired);
            if (engine.<E>runIfPresent(tried.lease(), lease -> runAndRemember(lease, body))) {
                return Outcome.RAN;
            }
            if (tried.claim()
                    .filter(claim -> Owners.is(claim.owner(), Owners.State.DONE))
                    .isPresent()) {
                return Outcome.ALREADY_DONE;
            }
            if (limit.isOver()) {
                call.refused();
                return Outcome.BUSY;
            }
            limit.pause();
        }
    }

    private <E extends Exception> void runAndRemember(Lease lease, LockBody<E> body) throws E {
        claims.requireHolders(lease, ALTERNATIVE);
        // The body gets a derived lease, so that closing it does not free the lock before the record is written.
        try (Lease derived = engine.derive(lease, List.of(lease), () -> true)) {
            body.run(derived);
        }
        Owners.Tag done =
                new Owners.Tag(Owners.State.DONE, "", context.time().wallClock().plus(memory));
        try {
            claims.replace(lease, claims.newClaim(lease.name(), done));
        } catch (LockStoreException e) {
            LOG.log(Level.WARNING, this + " is done, but its record was not confirmed, so it may run again", e);
        }
    }

    @Override
    public String toString() {
        return "work '" + Claim.printable(name) + "' in " + engine.store();
    }
}
