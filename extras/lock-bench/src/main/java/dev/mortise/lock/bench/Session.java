package dev.mortise.lock.bench;

import java.time.Duration;

/** A connected client. It is thread-safe, and ends with its process. */
interface Session {
    /** Returns one thread's handle for the lock of this name. A floor opens a connection for each handle. */
    LockHandle handle(String name) throws Exception;

    /** One thread's handle for a lock. Not thread-safe. */
    interface LockHandle extends AutoCloseable {
        /** Waits for the lock without a timeout. */
        void acquire() throws Exception;

        void release() throws Exception;

        /** Checks in the store that the lock is still held, and may release it. Any thread may call this, once. */
        default boolean verify() throws Exception {
            throw new UnsupportedOperationException("this peer does not hold locks for long");
        }

        /** The time until the held lock's next renewal, which is negative while that is overdue. */
        default Duration untilRenewal() {
            throw new UnsupportedOperationException("this peer does not tell");
        }

        /** As {@link #close}, but may keep for the next handle what a thread would reuse for its next name. */
        default void recycle() throws Exception {
            close();
        }

        @Override
        default void close() throws Exception {}
    }
}
