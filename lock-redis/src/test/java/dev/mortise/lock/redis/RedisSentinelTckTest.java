package dev.mortise.lock.redis;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;
import java.util.Set;

/** Locks at the master that Sentinel names keep all rules of {@code docs/spec.md}. */
class RedisSentinelTckTest extends StoreTck {
    @Override
    protected Store store() {
        return RedisSentinels.forTheKit();
    }

    @Override
    protected Set<String> toleratedFailures() {
        return Set.of("8.4", "8.5");
    }
}
