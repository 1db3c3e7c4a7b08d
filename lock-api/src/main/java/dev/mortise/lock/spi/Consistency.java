package dev.mortise.lock.spi;

/** How reliably a store keeps a grant. The constants are ordered from weakest to strongest. */
public enum Consistency {
    /** A single server, whose failover or restart can lose a lock. */
    BEST_EFFORT,
    /** A majority of independent servers. A minority may be lost, but their clocks must not jump. */
    QUORUM,
    /** A database, as reliable as its commits and its failover. */
    DATABASE,
    /** A replicated log, which loses no acknowledged grant while a majority of its servers survives. */
    CONSENSUS
}
