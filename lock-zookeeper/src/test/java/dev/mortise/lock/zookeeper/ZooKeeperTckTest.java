package dev.mortise.lock.zookeeper;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;

/** Checks the rules of {@code docs/tck/spec.md} on three servers, with clients on all of them. The short run uses one. */
class ZooKeeperTckTest extends StoreTck {
    @Override
    protected Store store() {
        return isShortRun() ? new ZooKeeperStore() : ZooKeeperStore.three();
    }
}
