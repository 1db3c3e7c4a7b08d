package dev.mortise.lock;

import org.jspecify.annotations.Nullable;

/**
 * The base class of a lost lease, a store failure and unmet stakes. It does not cover a fence's refusal: {@link
 * FileFence.StaleTokenException} and {@code JdbcFence}'s {@code StaleTokenException} extend {@link RuntimeException}
 * directly, so catch them separately. An invalid argument throws {@link IllegalArgumentException}, and a closed client
 * throws {@link IllegalStateException}.
 */
public abstract class LockException extends RuntimeException {
    private static final long serialVersionUID = 1;

    LockException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
