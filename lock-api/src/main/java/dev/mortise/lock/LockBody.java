package dev.mortise.lock;

/** Work to be done while a lock is held. */
@FunctionalInterface
public interface LockBody<E extends Exception> {
    /** Does the work. The lease provides the token, and {@link Lease#ensureHeld()} for long loops. */
    void run(Lease lease) throws E;
}
