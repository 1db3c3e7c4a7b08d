package dev.mortise.lock.bench;

/** What the clients of a scenario do. */
enum Workload {
    ALONE,
    DISTINCT,
    ONE_NAME,
    HAND_OFF,
    /** Separate clients of one process take turns: see {@link Waiters}. */
    TURNS,
    HOLD,
    /** As {@link #TURNS}, with so many clients that only requests are compared. */
    QUEUE,
    RESTART,
    /** Request threads lock names that were never used: see {@link BusyService}. */
    BUSY
}
