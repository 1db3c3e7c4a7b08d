package dev.mortise.lock.internal.recipe;

import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.internal.Owners;
import dev.mortise.lock.internal.engine.EngineContext;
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
 * the first still counts on its lease. So the claim is adopted for as long as its holder may rely on it, and left to expire.
 */
public final class Revocation {
    private final EngineContext context;
    private final LockBackend backend;

    public Revocation(EngineContext context, LockBackend backend) {
        this.context = context;
        this.backend = backend;
    }

    /** Returns the time within which the lock is free, or empty if this owner does not hold it. */
    public Optional<Duration> revoke(String name, String owner) {
        context.requireOpen();
        Holder holder =
                backend.holder(name).filter(h -> h.owner().equals(owner)).orElse(null);
        if (holder == null) {
            return Optional.empty();
        }
        if (holder.state() == Holder.State.BROKEN) {
            return Optional.of(context.guarantees().freedWithin(holder.rest()));
        }
        if (!context.guarantees().outlivesClient() || holder.lease().isEmpty()) {
            throw new IllegalStateException(context.store() + " cannot take '" + Claim.printable(name)
                    + "' from its holder without the risk of two holders; stop the process "
                    + Claim.printable(holder.label()) + " instead, and the lock ends with its lease");
        }
        Duration lease = context.fitLease(holder.lease().orElseThrow());
        Grant held = Claim.of(name, owner, lease).granted(lease, holder.token(), context.now());
        if (Owners.isDetached(owner)) {
            return backend.adopt(held, Claim.of(name, brokenOwner(), lease)).map(heir -> {
                boolean unused = backend.release(heir.claim());
                return Duration.ZERO;
            });
        }
        // A store may round the remaining time down to its unit.
        Duration rest = context.fitLease(holder.rest().plus(context.guarantees().granularity()));
        Duration closed = Owners.has(owner, Owners.Flag.NEVER_RENEWED) && rest.compareTo(lease) < 0 ? rest : lease;
        // The heir is never undone, even after an unknown outcome: it is what keeps the next holder out.
        Claim broken = context.limited(Claim.of(name, brokenOwner(), closed), Nanos.of(closed));
        return Patience.ofCleanup(context)
                .retryingUninterruptibly(() -> backend.adopt(held, broken).map(heir -> {
                    // A store may start the heir's lease before the holder's last renewal.
                    Renewal unused = backend.renew(List.of(heir));
                    return context.guarantees().freedWithin(closed);
                }));
    }

    /** The label is changed too, because clients that do not know the flag would take it for a leader's address. */
    private String brokenOwner() {
        String owner = "broken-by-" + context.newOwner();
        int tilde = owner.indexOf('~');
        return Owners.flagged(owner.substring(0, Math.min(tilde, 96)) + owner.substring(tilde), Owners.Flag.BROKEN);
    }
}
