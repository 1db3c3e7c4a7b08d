package dev.mortise.lock.internal.concurrent;

import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;

/**
 * Gives a semaphore's permits to callers in the order of their arrival. Only the first caller waits at the semaphore, so
 * turnstiles that share a fair one take turns, however long their queues are. Thread-safe.
 */
public final class Turnstile {
    private final ReentrantLock first = new ReentrantLock(true);
    private final Semaphore permits;

    public Turnstile(Semaphore permits) {
        this.permits = permits;
    }

    /** Returns false at the deadline, or if no permit is free soon after {@code closed} becomes true. */
    public boolean enter(Deadline deadline, BooleanSupplier closed) throws InterruptedException {
        if (!deadline.awaitInOrder(first::tryLock)) {
            return false;
        }
        try {
            return closed.getAsBoolean() ? permits.tryAcquire() : deadline.await(permits::tryAcquire, closed);
        } finally {
            first.unlock();
        }
    }

    public void leave() {
        permits.release();
    }

    /** Whether a caller would probably enter at once. */
    public boolean isOpen() {
        return permits.availablePermits() > 0 && !first.isLocked();
    }
}
