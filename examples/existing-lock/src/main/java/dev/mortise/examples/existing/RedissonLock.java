package dev.mortise.examples.existing;

import dev.mortise.lock.tck.PlainLock;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;

/** Redisson's {@code RLock}. An explicit lease turns its watchdog off. */
record RedissonLock(RedissonClient redisson) implements PlainLock {
    @Override
    public Optional<Handle> tryLock(String name, Duration ttl) throws InterruptedException {
        RLock lock = redisson.getLock(name);
        return lock.tryLock(0, ttl.toMillis(), TimeUnit.MILLISECONDS) ? Optional.of(lock::unlock) : Optional.empty();
    }

    @Override
    public void close() {
        redisson.shutdown();
    }
}
