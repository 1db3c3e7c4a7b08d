package dev.mortise.lock.internal.concurrent;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The interrupts that threads have put off until a request ends. Their flags are clear meanwhile, so a closing client
 * would add an interrupt of its own, and then clear both. Thread-safe.
 */
public final class DeferredInterrupts {
    private static final Set<Thread> DEFERRED = ConcurrentHashMap.newKeySet();

    private DeferredInterrupts() {}

    /** Records that this thread has consumed an interrupt. It must call {@link #restore}. */
    public static void defer() {
        DEFERRED.add(Thread.currentThread());
    }

    /** Sets this thread's interrupt flag again. */
    public static void restore() {
        Thread.currentThread().interrupt();
        DEFERRED.remove(Thread.currentThread());
    }

    /**
     * Reports the interrupt of a virtual thread whose request has failed. An interrupt closes the socket that such a thread
     * uses, which a driver reports as a lost connection.
     */
    public static void throwIfCauseOf(RuntimeException failure) throws InterruptedException {
        if (Thread.currentThread().isVirtual() && Thread.interrupted()) {
            InterruptedException interrupted = new InterruptedException();
            interrupted.initCause(failure);
            throw interrupted;
        }
    }

    /** Whether the thread's flag is set, or will be restored. */
    public static boolean isPending(Thread thread) {
        return DEFERRED.contains(thread) || thread.isInterrupted();
    }
}
