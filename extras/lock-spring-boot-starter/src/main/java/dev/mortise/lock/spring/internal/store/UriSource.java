package dev.mortise.lock.spring.internal.store;

import dev.mortise.lock.internal.config.ClientOptions;
import dev.mortise.lock.internal.config.StoreAddress;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreEvent;
import java.util.function.Consumer;

/** The store of a URI that was down at start-up. */
record UriSource(StoreAddress address) implements StoreSource {
    @Override
    public String scheme() {
        return address.parsed().scheme();
    }

    /** A database's scheme declares the guarantees of the strategy {@code table}. */
    @Override
    public Guarantees declared() {
        Guarantees ofScheme = StoreSource.super.declared();
        return isAdvisory() ? notifying(ofScheme) : ofScheme;
    }

    private boolean isAdvisory() {
        return scheme().startsWith("jdbc:")
                && address.providers().of(scheme()).options().stream()
                        .filter(option -> option.name().equals("strategy"))
                        .anyMatch(strategy -> address.parsed().get(strategy).equals("advisory"));
    }

    private static Guarantees notifying(Guarantees rows) {
        return Guarantees.builder(rows.consistency())
                .exclusionSurvives(rows.exclusionSurvives().toArray(StoreEvent[]::new))
                .tokensSurvive(rows.tokensSurvive().toArray(StoreEvent[]::new))
                .leases(rows.shortestLease(), rows.longestLease(), rows.granularity())
                .freedWithin(rows::freedWithin)
                .fair(rows.fair())
                .claimPerLease(rows.claimPerLease())
                .quarantines(rows.quarantines())
                .outlivesClient(rows.outlivesClient())
                .marks(rows.marks())
                .lists(rows.lists())
                .notifies(true)
                .build();
    }

    @Override
    public LockBackend open(BackendContext context, Consumer<AutoCloseable> owned) {
        return address.providers().open(address.withSecrets(), ClientOptions.ALL, context);
    }

    @Override
    public String toString() {
        return address.parsed().toString();
    }
}
