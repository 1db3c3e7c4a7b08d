package dev.mortise.lock.internal.engine;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Claim;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;

/** Fails a waiter whose backend call has not returned in time, so that its queue can move on. Guarded by the engine's mutex. */
final class HungCalls {
    /** How long after its patience a call may wait for a carrier. A thread that hangs in native code looks the same. */
    private static final long LONGEST_CARRIER_WAIT_NANOS = TimeUnit.MINUTES.toNanos(1);

    private final EngineContext context;
    private final Undos undos;
    private final BiConsumer<Waiter, LockStoreException> fail;

    HungCalls(EngineContext context, Undos undos, BiConsumer<Waiter, LockStoreException> fail) {
        this.context = context;
        this.undos = undos;
        this.fail = fail;
    }

    /** Uses the waiter's alarm, which the call's return cancels. */
    void watch(Waiter waiter, Claim claim, long due) {
        waiter.setAlarm(due, () -> {
            long now = context.now();
            // If the alarm itself is late, the whole process was paused, including the call.
            boolean paused = now - due > context.callTimeout();
            if (paused || (waiter.attempt().awaitsCarrier() && now - waiter.end() < LONGEST_CARRIER_WAIT_NANOS)) {
                watch(waiter, claim, now + 2 * context.callTimeout());
            } else {
                giveUp(waiter, claim);
            }
        });
    }

    private void giveUp(Waiter waiter, Claim claim) {
        waiter.interruptCall();
        waiter.attempt().freeSlot();
        undos.releaseUnconfirmed(claim);
        fail.accept(
                waiter,
                new LockStoreException(
                        context.store(),
                        "acquire of '" + Claim.printable(claim.name()) + "' timed out",
                        "check that the store responds; nothing stays acquired",
                        /* mayHaveTakenEffect= */ true,
                        null));
    }
}
