package dev.mortise.lock;

import dev.mortise.lock.internal.engine.Engine;
import dev.mortise.lock.internal.engine.LeaseOptions;
import dev.mortise.lock.internal.recipe.DetachedClaims;
import dev.mortise.lock.internal.recipe.Gate;
import dev.mortise.lock.internal.recipe.GateQueues;
import dev.mortise.lock.internal.recipe.Inspection;
import dev.mortise.lock.internal.recipe.Marks;
import dev.mortise.lock.internal.recipe.PermitLocks;
import dev.mortise.lock.internal.recipe.ReadPermits;
import dev.mortise.lock.internal.recipe.ReservationId;
import dev.mortise.lock.internal.recipe.Reservations;
import dev.mortise.lock.internal.recipe.Revocation;
import dev.mortise.lock.internal.recipe.ThreadHolds;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.Collection;
import java.util.concurrent.Semaphore;

/** The per-client parts that are built on top of the engine, and the factories of the types that use them. */
final class Recipes {
    private final Engine engine;
    private final Marks marks;
    private final Inspection inspection;
    private final DetachedClaims detachedClaims;
    private final Reservations reservations;
    private final Revocation revocation;
    private final ThreadHolds threadHolds = new ThreadHolds();
    private final GateQueues gateQueues = new GateQueues();
    private final ReadPermits readPermits;

    /** See {@link PermitLocks#visitAll}. */
    private final Semaphore writerBursts = new Semaphore(2);

    Recipes(Engine engine, LockBackend backend) {
        this.engine = engine;
        marks = new Marks(engine.context(), backend);
        inspection = new Inspection(engine, backend);
        readPermits = new ReadPermits(engine, inspection);
        detachedClaims = new DetachedClaims(engine, backend);
        revocation = new Revocation(engine.context(), inspection, backend);
        reservations = new Reservations(engine, inspection, detachedClaims);
    }

    Engine engine() {
        return engine;
    }

    Revocation revocation() {
        return revocation;
    }

    Inspection inspection() {
        return inspection;
    }

    Job job(String name, LeaseOptions options) {
        return new Job(engine, marks, inspection, threadHolds, name, options);
    }

    Once once(String name, Duration memory, LeaseOptions options) {
        return new Once(engine, inspection, detachedClaims, revocation, name, memory, options);
    }

    LockSet all(Collection<String> names, LeaseOptions options) {
        return new LockSet(engine, reservations, names, options);
    }

    Reservation reservation(String id, LeaseOptions options) {
        reservations.requireSupported();
        return new Reservation(reservations, ReservationId.parse(id), options, 0);
    }

    ThreadLock threadLock(String name, LeaseOptions options) {
        return new ThreadLock(
                engine,
                threadHolds,
                ThreadHolds.Key.reentrant(name),
                patience -> engine.acquire(name, options, patience));
    }

    Permits permits(String name, int count, LeaseOptions options) {
        return new Permits(
                new PermitLocks(engine, inspection, name, count, options.unreported()),
                new Gate(engine, inspection, gateQueues, name, name + "#gate", options.unreported()));
    }

    SharedLock shared(String name, LeaseOptions options) {
        String gate = Claim.requireName(name) + "#shared";
        return new SharedLock(
                threadHolds,
                readPermits,
                new PermitLocks(engine, inspection, gate, PermitLocks.MOST, options.unreported()),
                new Gate(engine, inspection, gateQueues, gate, gate, options.unreported()),
                writerBursts);
    }
}
