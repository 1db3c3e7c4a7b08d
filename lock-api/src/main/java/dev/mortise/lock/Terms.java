package dev.mortise.lock;

import dev.mortise.lock.internal.Nanos;
import java.time.Duration;

/**
 * What is asked for: the lease, and how long to hold at most.
 *
 * @param holdAtMost in nanoseconds; {@link Nanos#FOREVER} for no limit
 */
record Terms(Duration lease, long holdAtMost) {}
