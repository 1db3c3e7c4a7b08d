package dev.mortise.lock;

import dev.mortise.lock.spi.Consistency;

/** The cost of having two holders at once. It decides which stores are strong enough. */
public enum Stakes {
    /** A nuisance, such as a cache that is filled twice. Any store is strong enough. */
    LOW(Consistency.BEST_EFFORT),
    /** Costly but repairable, such as duplicate emails. It needs a quorum, a database or a consensus store. */
    MEDIUM(Consistency.QUORUM),
    /** Severe, such as lost money or data, or a second leader. It needs a consensus store. */
    HIGH(Consistency.CONSENSUS);

    private final Consistency least;

    Stakes(Consistency least) {
        this.least = least;
    }

    /** The weakest consistency that suffices. */
    public Consistency least() {
        return least;
    }
}
