package dev.mortise.lock.zookeeper;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;
import java.util.Set;

/** Locks in an ensemble of three, with clients at all of them, keep all rules of {@code docs/spec.md}. */
class ZooKeeperClusterTckTest extends StoreTck {
    @Override
    protected Store store() {
        return ZooKeeperStore.three();
    }

    @Override
    protected Set<String> toleratedFailures() {
        return Set.of();
    }
}
