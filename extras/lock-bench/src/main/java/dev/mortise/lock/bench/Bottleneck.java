package dev.mortise.lock.bench;

import java.time.Duration;

/** What limits a store's capacity in the overload scenario. */
interface Bottleneck extends AutoCloseable {
    /** Lets nothing through for this time, and returns at once. */
    void stall(Duration length);

    @Override
    void close();
}
