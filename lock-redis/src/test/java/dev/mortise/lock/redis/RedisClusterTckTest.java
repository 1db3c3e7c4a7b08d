package dev.mortise.lock.redis;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;

/** Runs the kit against a Cluster, to check all rules of {@code docs/tck/spec.md}. */
@Thorough
class RedisClusterTckTest extends StoreTck {
    @Override
    protected Store store() {
        return RedisCluster.forTheKit();
    }
}
