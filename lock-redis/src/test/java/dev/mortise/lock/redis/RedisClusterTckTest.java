package dev.mortise.lock.redis;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;

/** Locks in a Cluster keep all rules of {@code docs/spec.md}. */
class RedisClusterTckTest extends StoreTck {
    @Override
    protected Store store() {
        return RedisCluster.forTheKit();
    }
}
