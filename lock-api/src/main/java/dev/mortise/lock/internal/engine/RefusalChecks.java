package dev.mortise.lock.internal.engine;

import dev.mortise.lock.LockStoreException;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/**
 * Finds the cause of a call's last refusal, which may be a claim that this client has yet to undo. Without another holder,
 * the call asks again. A second read without any holder counts as "held", because a quarantine and a backend without {@code
 * holder} look like that. So does a read that fails or is late, if every undo was acknowledged: those also follow each
 * interrupted wait. Guarded by the engine's mutex.
 */
final class RefusalChecks {
    private final EngineContext context;
    private final Undos undos;
    private final Outages outages;
    private final Consumer<Waiter> askAgain;
    private final BiConsumer<Waiter, LockStoreException> fail;

    RefusalChecks(
            EngineContext context,
            Undos undos,
            Outages outages,
            Consumer<Waiter> askAgain,
            BiConsumer<Waiter, LockStoreException> fail) {
        this.context = context;
        this.undos = undos;
        this.outages = outages;
        this.askAgain = askAgain;
        this.fail = fail;
    }

    /** Runs {@code accept} if the refusal stands, and does so at once if it needs no check. */
    void check(Waiter waiter, Runnable accept) {
        if (waiter.state() != Waiter.State.DONE
                && undos.hasRecent(waiter.name())
                && waiter.hasRunOutAt(context.now())) {
            readHolder(waiter, accept);
        } else {
            accept.run();
        }
    }

    private void readHolder(Waiter waiter, Runnable accept) {
        boolean mayBlock = undos.mayBlock(waiter.name());
        Outages.Finding giveUp = (seen, cause) -> {
            if (mayBlock || seen == Outages.Seen.OWN_CLAIM) {
                fail.accept(waiter, outages.ownClaimInTheWay(waiter.name(), cause));
            } else {
                accept.run();
            }
        };
        waiter.check(waiter.end() + context.callTimeout(), () -> giveUp.accept(Outages.Seen.NOBODY, null));
        outages.check(waiter.name(), (seen, failure) -> {
            if (waiter.state() != Waiter.State.CHECKING) {
                return;
            }
            if (failure != null) {
                giveUp.accept(seen, failure);
            } else if (seen == Outages.Seen.HOLDER || (seen == Outages.Seen.NOBODY && waiter.seesNobodyAgain())) {
                accept.run();
            } else if (waiter.hasRunOutAt(context.now() - context.callTimeout() / 2)) {
                giveUp.accept(seen, null); // As in the throttle, a retry is sent no later than this.
            } else {
                waiter.resetBackOff();
                askAgain.accept(waiter);
            }
        });
    }
}
