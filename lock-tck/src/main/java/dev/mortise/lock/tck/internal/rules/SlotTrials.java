package dev.mortise.lock.tck.internal.rules;

import static dev.mortise.lock.tck.internal.rules.Trial.require;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Outcome;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;

/** Rule 9.7: a scheduled job on four clients. */
final class SlotTrials {
    private static final int SLOTS = 100;

    private SlotTrials() {}

    static int oncePerSlot(Trial trial) throws Exception {
        Parallel.run(List.of(() -> schedule(trial, false), () -> schedule(trial, true)));
        return 2 * SLOTS;
    }

    private static void schedule(Trial trial, boolean lossy) throws Exception {
        List<LockClient> clients = Stream.generate(trial::connect)
                .limit(4)
                .map(backend -> trial.client(lossy ? new Lossy(backend) : backend, trial.longLease()))
                .toList();
        String name = trial.newName();
        Instant first = Instant.now().minus(Duration.ofHours(1));
        String how = lossy ? " with lost responses" : " without faults";
        int ran = 0;
        for (int slot = 0; slot < SLOTS; slot++) {
            int runs = fire(clients, name, first.plusSeconds(slot), lossy);
            require(runs == 1 || (lossy && runs == 0), "slot " + (slot + 1) + " ran " + runs + " times" + how);
            ran += runs;
        }
        require(ran > SLOTS / 2, "only " + ran + " of " + SLOTS + " slots ran" + how);
    }

    /** All clients try the slot at once, and one tries again when the lock is free. Returns how often it ran. */
    private static int fire(List<LockClient> clients, String name, Instant slot, boolean mayFail) throws Exception {
        AtomicInteger runs = new AtomicInteger();
        Trial.Indexed attempt = i -> {
            try {
                Outcome unused =
                        clients.get(i).job(name).atMostOnce(slot, Duration.ZERO, lease -> runs.incrementAndGet());
            } catch (LockStoreException e) {
                if (!mayFail) {
                    throw e;
                }
            }
        };
        Trial.inParallel(clients.size(), attempt);
        attempt.run(Math.floorMod(slot.getEpochSecond(), clients.size()));
        return runs.get();
    }

    /** Discards every third response to a write of a mark. Rule 9.4 loses responses on the real connection. */
    private static final class Lossy extends ForwardingBackend {
        private final AtomicInteger writes = new AtomicInteger();

        Lossy(LockBackend backend) {
            super(backend);
        }

        @Override
        public OptionalLong advance(Claim by, long from, long to) {
            OptionalLong response = super.advance(by, from, to);
            if (from >= 0 && writes.incrementAndGet() % 3 == 0) {
                throw LockStoreException.transientFailure("the kit", "discarded a response", "retry", true, null);
            }
            return response;
        }
    }
}
