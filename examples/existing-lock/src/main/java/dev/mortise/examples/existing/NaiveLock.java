package dev.mortise.examples.existing;

import dev.mortise.lock.tck.PlainLock;
import java.time.Duration;
import java.util.Optional;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.params.SetParams;

/** {@code SET NX} and a plain {@code DEL}. This lock is wrong: a late unlock deletes the next holder's key. */
record NaiveLock(UnifiedJedis redis) implements PlainLock {
    @Override
    public Optional<Handle> tryLock(String name, Duration ttl) {
        if (redis.set(name, "locked", SetParams.setParams().nx().px(ttl.toMillis())) == null) {
            return Optional.empty();
        }
        return Optional.of(() -> redis.del(name));
    }

    @Override
    public void close() {
        redis.close();
    }
}
