package dev.mortise.lock.tck.internal.rules.faults;

/** The locks of a {@link FaultRun}, by role. The values are single letters because timelines print them. */
final class FaultLocks {
    /** Held throughout the fault, while other clients try to acquire it. */
    static final String HELD = "a";

    /** Renewed during the fault. */
    static final String RENEWED = "b";

    /** Released during the fault. */
    static final String RELEASED = "c";

    /** Adopted by another client during the fault. */
    static final String HANDED_OVER = "d";

    /** First acquired during the fault, with a long lease, and then requested by a second client. */
    static final String ACQUIRED = "e";

    /** First acquired during the fault, with a short lease. */
    static final String ACQUIRED_SHORT = "f";

    /** Acquired before the fault and left to expire. */
    static final String ABANDONED_BEFORE = "g";

    /** Held by the {@link FaultHolder}, while another client tries to acquire it. */
    static final String WATCHED = "h";

    /** Held by the client that crashes. */
    static final String CRASHED = "k";

    /** Acquired by two clients in turn, which update the protected resource. */
    static final String LOAD = "l";

    /** A prefix for numbered locks, which are acquired one after another as the fault begins. */
    static final String STREAM = "s";

    /** Acquired and released by each client just before the fault. */
    static final String WARM_UP = "t";

    /** Held throughout the fault, while another client waits for it. */
    static final String AWAITED = "w";

    /**
     * A prefix for one lock per client, acquired and at once released during the fault, so the release may arrive
     * first.
     */
    static final String UNDONE = "x";

    /** Acquired during the fault and left to expire. */
    static final String ABANDONED_DURING = "y";

    private FaultLocks() {}
}
