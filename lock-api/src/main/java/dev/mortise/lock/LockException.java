package dev.mortise.lock;

import org.jspecify.annotations.Nullable;

/**
 * The base class of Mortise's exceptions. Programming errors are not among them: an invalid argument throws
 * {@link IllegalArgumentException}, and a closed client throws {@link IllegalStateException}.
 */
public abstract class LockException extends RuntimeException {
    private static final long serialVersionUID = 1;

    LockException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
