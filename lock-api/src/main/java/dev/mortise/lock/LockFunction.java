package dev.mortise.lock;

import org.jspecify.annotations.Nullable;

/** Work that runs while a lock is held, and has a result. */
@FunctionalInterface
public interface LockFunction<T extends @Nullable Object, E extends Exception> {
    /** Does the work; {@code lease} gives the token, and the checkpoint for long loops. */
    T call(Lease lease) throws E;
}
