package dev.mortise.lock.redis;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;

/** Locks at the master that Sentinel names keep all rules of {@code docs/spec.md}. */
class RedisSentinelTckTest extends StoreTck {
    @Override
    protected Store store() {
        return RedisSentinels.forTheKit();
    }
}
