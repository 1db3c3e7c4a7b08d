package dev.mortise.lock.spring;

import org.springframework.dao.CannotAcquireLockException;

/** A {@link Locked} method was not run, because its lock stayed held. */
public final class LockBusyException extends CannotAcquireLockException {
    private static final long serialVersionUID = 1;

    LockBusyException(String message) {
        super(message);
    }
}
