package dev.mortise.lock.tck;

import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * One client of a lock that is not a Mortise backend, for {@link TckRun#of(String, java.util.concurrent.Callable)}. Must
 * be thread-safe.
 *
 * <p>Each {@link #tryLock} runs on a new thread, and all calls of its handle run on that thread. A lock that is
 * reentrant or bound to its thread therefore needs no special care.
 */
@SuppressWarnings("try") // An implementation may throw any exception from close.
public interface PlainLock extends AutoCloseable {

    /**
     * Tries to take the lock, without waiting. Turn off any automatic renewal, because the TCK lets locks expire.
     *
     * @param ttl the time after which the lock expires; a multiple of {@link #shortestTtl}
     * @return the handle, or empty if the lock is held
     */
    Optional<Handle> tryLock(String name, Duration ttl) throws Exception;

    /** The shortest time to live that the lock supports. Default: one second. */
    default Duration shortestTtl() {
        return Duration.ofSeconds(1);
    }

    /** How long after its time to live a lock may still be held. Default: one second. */
    default Duration expiryLag() {
        return Duration.ofSeconds(1);
    }

    /** Closes this client, at the end of the run. */
    @Override
    default void close() throws Exception {}

    /** A lock that was granted. The TCK also uses a handle after its lock has expired, as a paused holder would. */
    interface Handle {

        /** Releases the lock. Called once. It may throw if the lock has expired. */
        void unlock() throws Exception;

        /**
         * Makes the lock expire {@code ttl} from now. Optional.
         *
         * @return false if the lock is no longer held; it may also throw then
         * @throws UnsupportedOperationException if the lock cannot be extended; the TCK then skips the rules for that
         */
        default boolean extend(Duration ttl) throws Exception {
            throw new UnsupportedOperationException("extend");
        }

        /**
         * The positive fencing token that the lock issued with this grant. Optional: do not invent one, because the TCK
         * skips the token rules without it.
         */
        default OptionalLong token() throws Exception {
            return OptionalLong.empty();
        }
    }
}
