package dev.mortise.lock.redlock;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;

/** Runs the kit against five servers, to check all rules of {@code docs/tck/spec.md}. */
class RedlockTckTest extends StoreTck {
    @Override
    protected Store store() {
        return new FiveServers();
    }
}
