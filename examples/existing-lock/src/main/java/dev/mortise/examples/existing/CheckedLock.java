package dev.mortise.examples.existing;

import dev.mortise.lock.tck.PlainLock;
import java.time.Duration;
import java.util.Optional;
import java.util.UUID;
import redis.clients.jedis.UnifiedJedis;
import redis.clients.jedis.params.SetParams;

/** {@code SET NX} with a random value, and a delete that checks the value. */
record CheckedLock(UnifiedJedis redis) implements PlainLock {
    private static final String DELETE = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end";

    @Override
    public Optional<Handle> tryLock(String name, Duration ttl) {
        String owner = UUID.randomUUID().toString();
        if (redis.set(name, owner, SetParams.setParams().nx().px(ttl.toMillis())) == null) {
            return Optional.empty();
        }
        return Optional.of(() -> redis.eval(DELETE, 1, name, owner));
    }

    @Override
    public void close() {
        redis.close();
    }
}
