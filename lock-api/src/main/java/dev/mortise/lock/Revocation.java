package dev.mortise.lock;

import dev.mortise.lock.internal.Owners;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * Takes a lock from its holder without creating a second one. Deleting the claim would admit the next holder while
 * the first still counts on its lease. So the claim is adopted for the holder's full lease, and left to expire.
 */
final class Revocation {
    private final EngineContext context;
    private final LockBackend backend;

    Revocation(EngineContext context, LockBackend backend) {
        this.context = context;
        this.backend = backend;
    }

    /** Returns the time within which the lock is free, or empty if this owner does not hold it. */
    Optional<Duration> revoke(String name, String owner) {
        context.requireOpen();
        Holder holder =
                backend.holder(name).filter(h -> h.owner().equals(owner)).orElse(null);
        if (holder == null) {
            return Optional.empty();
        }
        if (!context.guarantees().outlivesClient() || holder.lease().isEmpty()) {
            throw new IllegalStateException(context.store() + " cannot take '" + Claim.printable(name)
                    + "' from its holder without the risk of two holders; stop the process "
                    + Claim.printable(holder.label()) + " instead, and the lock ends with its lease");
        }
        Duration lease = context.fitLease(holder.lease().orElseThrow());
        Grant held = Claim.of(name, owner, lease).granted(lease, holder.token(), context.now());
        // The heir is never undone, even after an unknown outcome: it is what keeps the next holder out.
        return backend.adopt(held, Claim.of(name, context.newOwner(), lease)).map(heir -> {
            if (Owners.isDetached(owner)) {
                boolean unused = backend.release(heir.claim());
                return Duration.ZERO;
            }
            // A store may start the heir's lease before the holder's last renewal.
            Renewal unused = backend.renew(List.of(heir));
            return context.guarantees().freedWithin(lease);
        });
    }
}
