package dev.mortise.lock.spi;

import java.util.EnumSet;
import java.util.Set;

/** How reliably a store keeps a grant. The constants are ordered from weakest to strongest. */
public enum Consistency {
    /** A single server, whose failover or restart can lose a lock. */
    BEST_EFFORT,
    /** A majority of independent servers. A minority may be lost, but their clocks must not jump. */
    QUORUM,
    /** A database, as reliable as its commits and its failover. */
    DATABASE,
    /** A replicated log, which loses no acknowledged grant while a majority of its servers survives. */
    CONSENSUS;

    /** The events that exclusion and token order must survive at this level. */
    public Set<StoreEvent> requiredEvents() {
        return switch (this) {
            case BEST_EFFORT -> EnumSet.noneOf(StoreEvent.class);
            case QUORUM -> EnumSet.of(StoreEvent.MINORITY_LOSS);
            case DATABASE -> EnumSet.of(StoreEvent.STORE_RESTART);
            case CONSENSUS -> EnumSet.of(StoreEvent.FAILOVER, StoreEvent.MINORITY_LOSS);
        };
    }
}
