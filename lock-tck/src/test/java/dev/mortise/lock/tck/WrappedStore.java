package dev.mortise.lock.tck;

import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.Optional;
import java.util.function.UnaryOperator;

/** A store whose clients are changed by a wrapper. */
record WrappedStore(Store store, UnaryOperator<LockBackend> wrapper) implements Store {
    @Override
    public LockBackend connect() {
        return wrapper.apply(store.connect());
    }

    @Override
    public LockBackend connect(Duration callTimeout) {
        return wrapper.apply(store.connect(callTimeout));
    }

    @Override
    public void evict(String name) {
        store.evict(name);
    }

    @Override
    public Optional<Faults> faults() {
        return store.faults();
    }

    @Override
    public void close() throws Exception {
        store.close();
    }
}
