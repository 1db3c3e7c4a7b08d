package org.example.lock.hazelcast;

import dev.mortise.lock.tck.LockTck;
import dev.mortise.lock.tck.Store;

/** Runs the TCK on the Hazelcast backend. */
class HazelcastTckTest extends LockTck {
    @Override
    protected Store store() throws Exception {
        return new HazelcastStore();
    }
}
