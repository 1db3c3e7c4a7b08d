package dev.mortise.lock;

import dev.mortise.lock.internal.engine.ApiAccess;
import dev.mortise.lock.internal.engine.LeaseControl;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** Gives the engine this package's constructors and accessors, without making them public. */
final class ApiBridge implements ApiAccess {
    @Override
    public Lease lease(LeaseControl control) {
        return new Lease(control);
    }

    @Override
    public LeaseControl control(Lease lease) {
        return lease.control();
    }

    @Override
    public Leases leases(List<Lease> leases) {
        return new Leases(leases);
    }

    @Override
    public Loss loss(@Nullable Throwable cause, String name, long token, Loss.Reason reason, String store) {
        return Loss.after(cause, name, token, reason, store);
    }

    @Override
    public Loss lossByClose(String name, long token, String store) {
        return Loss.byClose(name, token, store);
    }

    @Override
    public Loss lossAtLimit(String name, long token, String store) {
        return Loss.atLimit(name, token, store);
    }

    @Override
    public Loss derivedLoss(Loss loss, String name, long token) {
        return loss.of(name, token);
    }

    @Override
    public @Nullable Throwable cause(Loss loss) {
        return loss.cause();
    }

    @Override
    public LeaseLostException leaseLost(Loss loss) {
        return new LeaseLostException(loss);
    }

    @Override
    public LockEvent lockEvent(
            LockEvent.Kind kind,
            String store,
            String name,
            String owner,
            long token,
            Duration took,
            Duration remaining,
            @Nullable Throwable cause) {
        return new LockEvent(kind, store, name, owner, token, took, remaining, cause);
    }

    @Override
    public JobEvent jobEvent(JobEvent.Kind kind, String name, Instant time) {
        return new JobEvent(kind, name, time);
    }

    @Override
    public void advanceUntil(VirtualTime time, BooleanSupplier done) {
        time.advanceUntil(done);
    }
}
