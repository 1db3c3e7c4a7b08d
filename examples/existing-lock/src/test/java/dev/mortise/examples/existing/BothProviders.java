package dev.mortise.examples.existing;

import java.time.Duration;
import java.util.Optional;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;

/** Takes the old provider's lock, and then Mortise's. */
record BothProviders(LockProvider old, LockProvider mortise) implements ExtensibleLockProvider {
    @Override
    public Optional<SimpleLock> lock(LockConfiguration configuration) {
        return old.lock(configuration).flatMap(outer -> {
            Optional<SimpleLock> inner = Optional.empty();
            try {
                inner = mortise.lock(configuration);
                return inner.map(held -> new Both(outer, held));
            } finally {
                if (inner.isEmpty()) {
                    outer.unlock();
                }
            }
        });
    }

    private static final class Both implements SimpleLock {
        private SimpleLock outer;
        private SimpleLock inner;

        Both(SimpleLock outer, SimpleLock inner) {
            this.outer = outer;
            this.inner = inner;
        }

        @Override
        public Optional<SimpleLock> extend(Duration atMost, Duration atLeast) {
            // An extension replaces a handle. If only one succeeds, unlock must still free both locks.
            Optional<SimpleLock> first = outer.extend(atMost, atLeast);
            outer = first.orElse(outer);
            Optional<SimpleLock> second = inner.extend(atMost, atLeast);
            inner = second.orElse(inner);
            return first.isPresent() && second.isPresent() ? Optional.of(this) : Optional.empty();
        }

        @Override
        public void unlock() {
            try {
                inner.unlock();
            } finally {
                outer.unlock();
            }
        }
    }
}
