package dev.mortise.examples.existing;

import dev.mortise.lock.tck.PlainLock;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;

/** Any ShedLock provider. */
record ShedLockLock(LockProvider provider) implements PlainLock {
    @Override
    public Optional<Handle> tryLock(String name, Duration ttl) {
        return provider.lock(new LockConfiguration(Instant.now(), name, ttl, Duration.ZERO))
                .map(lock -> lock::unlock);
    }
}
