package dev.mortise.lock;

/**
 * No store is strong enough for the stakes, or the chosen one lacks hand-over, or is local beside a networked one. The
 * message says which.
 */
public final class StakesNotMetException extends LockException {
    private static final long serialVersionUID = 1;

    StakesNotMetException(String message) {
        super(message, null);
    }
}
