package dev.mortise.lock;

import org.jspecify.annotations.Nullable;

/** Work that runs while a lock is held, and has a result. */
@FunctionalInterface
public interface LockFunction<T extends @Nullable Object, E extends Exception> {
    /** Does the work. The lease provides the token, and {@link Lease#ensureHeld()} for long loops. */
    T call(Lease lease) throws E;
}
