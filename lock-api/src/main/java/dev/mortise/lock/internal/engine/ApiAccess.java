package dev.mortise.lock.internal.engine;

import dev.mortise.lock.JobEvent;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.Leases;
import dev.mortise.lock.LockEvent;
import dev.mortise.lock.Loss;
import dev.mortise.lock.VirtualTime;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The package-private members of API types that the engine and the recipes need. The client passes its implementation
 * to the engine, so nothing depends on the order in which classes are initialised.
 */
public interface ApiAccess {
    Lease lease(LeaseControl control);

    LeaseControl control(Lease lease);

    Leases leases(List<Lease> leases);

    /** A loss after a renewal that failed with {@code cause}, if one did. */
    Loss loss(@Nullable Throwable cause, String name, long token, Loss.Reason reason, String store);

    Loss lossByClose(String name, long token, String store);

    Loss lossAtLimit(String name, long token, String store);

    /** The loss, as that of a lease which depends on the lost one. */
    Loss derivedLoss(Loss loss, String name, long token);

    @Nullable
    Throwable cause(Loss loss);

    LeaseLostException leaseLost(Loss loss);

    LockEvent lockEvent(
            LockEvent.Kind kind,
            String store,
            String name,
            String owner,
            long token,
            Duration took,
            Duration remaining,
            @Nullable Throwable cause);

    JobEvent jobEvent(JobEvent.Kind kind, String name, Instant time);

    /** Runs the scheduled tasks in order until {@code done} is true. */
    void advanceUntil(VirtualTime time, BooleanSupplier done);
}
