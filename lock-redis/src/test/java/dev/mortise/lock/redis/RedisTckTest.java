package dev.mortise.lock.redis;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;

/** Runs the kit against a single server, to check all rules of {@code docs/tck/spec.md}. */
class RedisTckTest extends StoreTck {
    @Override
    protected Store store() {
        return RedisStore.forTheKit();
    }
}
