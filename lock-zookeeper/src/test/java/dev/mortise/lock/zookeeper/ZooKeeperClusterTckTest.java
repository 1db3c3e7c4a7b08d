package dev.mortise.lock.zookeeper;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;

/** Locks in an ensemble of three, with clients at all of them, keep all rules of {@code docs/spec.md}. */
class ZooKeeperClusterTckTest extends StoreTck {
    @Override
    protected Store store() {
        return SHORT_RUN ? new ZooKeeperStore() : ZooKeeperStore.three();
    }
}
