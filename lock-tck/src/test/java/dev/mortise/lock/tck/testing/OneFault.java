package dev.mortise.lock.tck.testing;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.LockTck;
import dev.mortise.lock.tck.Store;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;

/** Tests the kit's fault rules with a single fault, for the stores whose full run is too slow for {@code --faults}. */
public final class OneFault implements Store, Faults {
    private final Store store;
    private final Faults faults;
    private final Fault fault;
    private int injections;

    private OneFault(Store store, Fault fault) {
        this.store = store;
        this.faults = store.faults().orElseThrow();
        this.fault = fault;
    }

    /** Fails unless locks, tokens and marks survive the fault, and the clients recover. Closes the store. */
    public static void assertSurvived(Store store, Fault fault) throws Exception {
        try (store) {
            try (LockBackend client = store.connect(Duration.ofSeconds(30))) {
                assertThat(client.guarantees().exclusionSurvives()).contains(fault.event());
            }
            OneFault one = new OneFault(store, fault);
            assertThat(LockTck.broken(one, "6.2", "6.3", "6.4", "6.5", "6.7", "6.8", "6.9", "9.6"))
                    .isEmpty();
            assertThat(one.injections).as("injections of %s", fault).isPositive();
        }
    }

    @Override
    public LockBackend connect() {
        return store.connect();
    }

    @Override
    public LockBackend connect(Duration callTimeout) {
        return store.connect(callTimeout);
    }

    @Override
    public void evict(String name) {
        store.evict(name);
    }

    @Override
    public Map<String, String> about() {
        return store.about();
    }

    @Override
    public Optional<Faults> faults() {
        return Optional.of(this);
    }

    @Override
    public Set<Fault> possible() {
        return Set.of(fault);
    }

    @Override
    public AutoCloseable begin(Fault begun) throws Exception {
        injections++;
        return faults.begin(begun);
    }

    @Override
    public void delayReplies(Duration by) {
        faults.delayReplies(by);
    }

    @Override
    public BooleanSupplier loseReply() {
        return faults.loseReply();
    }

    @Override
    public void heal() {
        faults.heal();
    }

    /** {@link #assertSurvived} closes the store. */
    @Override
    public void close() {}
}
