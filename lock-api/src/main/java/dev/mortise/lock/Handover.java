package dev.mortise.lock;

import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Detaches a lease into a ticket, and adopts a ticket as a new lease. */
final class Handover {
    private final Map<String, Heir> heirs = new HashMap<>();
    private final EngineContext context;
    private final Undos undos;
    private final HoldTable holds;
    private final Consumer<String> onFreed;

    Handover(EngineContext context, Undos undos, HoldTable holds, Consumer<String> onFreed) {
        this.context = context;
        this.undos = undos;
        this.holds = holds;
        this.onFreed = onFreed;
    }

    /** The claim that adopts a ticket. It is kept until the store responds, so that a retry is idempotent. */
    private record Heir(Claim claim, Alarms.Alarm forget) {}

    Ticket detach(Hold hold) {
        if (!context.guarantees().outlivesClient()) {
            throw new IllegalStateException("leases of " + context.store()
                    + " die with their client and cannot be detached; a store that can is one whose"
                    + " guarantees say outlivesClient, such as jdbc:sqlite");
        }
        Workers.Here here = context.workers().here();
        while (true) {
            CompletableFuture<Void> landed;
            Grant before;
            boolean ours = false;
            holds.requireHeld(hold);
            context.lock();
            try {
                before = hold.grant();
                if (!hold.isActive()) {
                    continue; // requireHeld throws the reason.
                }
                landed = hold.nextRenewal();
                // A grant has at most one renewal in flight, so wait for a running one first.
                if (!hold.isRenewing()) {
                    ours = true;
                    holds.renew(List.of(hold), here);
                }
            } finally {
                context.unlock();
            }
            here.awaitUninterruptibly(landed);
            if (ours) {
                return detached(hold, before);
            }
        }
    }

    private Ticket detached(Hold hold, Grant before) {
        holds.requireHeld(hold);
        context.lock();
        try {
            if (!hold.isActive() || hold.grant() == before) {
                throw new LockStoreException(
                        context.store(),
                        "the renewal that must come before a hand-over of '"
                                + Claim.printable(hold.claim().name()) + "' was not confirmed",
                        "the lease goes on; try again",
                        true,
                        null);
            }
            holds.end(hold, Hold.State.DETACHED);
            long now = context.now();
            context.events()
                    .tell(
                            LockEvent.Kind.RELEASED,
                            hold.claim(),
                            hold.token(),
                            now - hold.acquiredAt(),
                            hold.end() - now,
                            null);
            onFreed.accept(hold.claim().name());
            return new Ticket(
                    hold.claim().name(),
                    hold.claim().owner(),
                    hold.grant().token(),
                    hold.grant().lease());
        } finally {
            context.unlock();
        }
    }

    Optional<Lease> adopt(Ticket ticket, String ticketText, Terms terms) {
        Claim heldClaim = Claim.of(ticket.name(), ticket.owner(), ticket.lease());
        Workers.Here here = context.workers().here();
        CompletableFuture<Optional<Lease>> done = new CompletableFuture<>();
        Caller caller = Caller.of("adopt");
        context.lock();
        try {
            if (context.isClosed()) {
                throw context.closedException();
            }
            long now = context.now();
            Claim heir = heirs.computeIfAbsent(ticketText, text -> {
                        long keep = 2 * (context.expiryBound(heldClaim) + Nanos.of(terms.lease()));
                        Alarms.Alarm forget = context.alarms().at(now + keep, () -> heirs.remove(text));
                        return new Heir(Claim.of(ticket.name(), context.newOwner(), terms.lease()), forget);
                    })
                    .claim();
            Grant held = heldClaim.granted(ticket.lease(), ticket.token(), now);
            context.gateway()
                    .adopt(
                            held,
                            heir,
                            here,
                            (grant, error) -> { // No grant and no error: the ticket is used or expired.
                                context.lock();
                                try {
                                    adopted(ticketText, heir, terms, grant, error, caller, done);
                                } finally {
                                    context.unlock();
                                }
                            });
        } finally {
            context.unlock();
        }
        here.awaitUninterruptibly(done);
        try {
            return EngineContext.result(done);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e); // adopt does not wait, so a backend cannot have been interrupted
        }
    }

    private void adopted(
            String ticket,
            Claim claim,
            Terms terms,
            @Nullable Grant grant,
            @Nullable Throwable error,
            Caller caller,
            CompletableFuture<Optional<Lease>> done) {
        Throwable failure = error;
        if (failure == null && grant != null) {
            String wrong = context.checkGrant(grant, claim);
            failure = wrong == null ? null : context.invalidResponse("adopt", claim.name(), wrong);
        }
        if (failure != null) {
            done.completeExceptionally(failure); // the heir is kept
            return;
        }
        Heir heir = heirs.remove(ticket);
        if (heir == null || !heir.claim().equals(claim)) {
            done.complete(Optional.empty()); // Another thread adopted the same ticket first.
            return;
        }
        context.alarms().cancel(heir.forget());
        if (grant == null) {
            done.complete(Optional.empty());
            return;
        }
        long now = context.now();
        Hold hold = new Hold(grant, context.tokens(), 0, terms.holdAtMost(), now, caller);
        if (context.isClosed() || hold.isExpired(now) || holds.outdated(grant)) {
            undos.add(claim, hold.token(), false);
            done.complete(Optional.empty());
            return;
        }
        done.complete(Optional.of(holds.add(hold, 0)));
    }

    /** Requires the mutex. */
    void close() {
        heirs.clear();
    }

    int size() {
        return heirs.size();
    }
}
