package dev.mortise.lock.tck;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.internal.model.Clock;
import java.time.Duration;

/** A backend whose waiters queue in the store, and whose leases expire slightly late, follows all rules. */
@Thorough("tests the kit on a model store; the real stores run the same rules")
class QueueTest extends LockTck {
    @Override
    protected Store store() {
        return new SketchStore(Clock.MACHINE, null, Duration.ofMillis(3));
    }
}
