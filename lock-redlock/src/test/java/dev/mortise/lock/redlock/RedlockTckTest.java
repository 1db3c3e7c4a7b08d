package dev.mortise.lock.redlock;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;

/** Locks in a majority of five Redis servers keep all rules of {@code docs/spec.md}. */
class RedlockTckTest extends StoreTck {
    @Override
    protected Store store() {
        return new FiveServers();
    }
}
