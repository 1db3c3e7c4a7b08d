package dev.mortise.lock;

import java.time.Duration;
import java.time.Instant;

/**
 * A client's clock: a monotonic ticker and a timer. {@link LockClient} uses the machine's by default, and tests use
 * {@link VirtualTime}. Implementations must be thread-safe.
 *
 * <p>On some systems {@link System#nanoTime()} stops while the machine sleeps. After it wakes, a holder then trusts a
 * lease that the store has long ended. Only a resource that checks the token is safe from that.
 */
public interface TimeSource {

    /** Nanoseconds from an arbitrary fixed point; never goes back. */
    long nanoTime();

    /** The time of day, for intervals of jobs and deadlines of tickets. Exclusion never depends on it. */
    default Instant wallClock() {
        return Instant.now();
    }

    /**
     * Runs {@code task} once, {@code delay} from now or later, on a thread of this source's choice. The client's tasks
     * are short, do no I/O and call no user code.
     */
    void schedule(Duration delay, Runnable task);
}
