package dev.mortise.lock;

import java.io.IOException;
import java.util.Objects;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/**
 * The store gave no usable answer. The message says which store, what was tried and what to do.
 *
 * <p>It never means that somebody else holds the lock: that is an empty result.
 */
public final class LockStoreException extends LockException {
    private static final long serialVersionUID = 1;

    private final String store;
    private final boolean mayHaveTakenEffect;
    private final boolean isTransient;

    /**
     * For backends. The failure counts as {@linkplain #isTransient() transient} if its outcome is unknown, or an
     * {@link IOException} or a {@link TimeoutException} caused it. To decide that yourself, use {@link
     * #transientFailure} or {@link #permanentFailure}.
     *
     * @param store the store as people know it, without secrets
     * @param tried what was tried and what came of it, such as {@code acquire invoice-42: connection refused}
     * @param advice what to do, such as {@code check that the server runs}
     * @param mayHaveTakenEffect false only if the request certainly did nothing to the store and never will
     */
    public LockStoreException(
            String store, String tried, String advice, boolean mayHaveTakenEffect, @Nullable Throwable cause) {
        this(store, tried, advice, mayHaveTakenEffect, cause, mayHaveTakenEffect || isNetworkError(cause));
    }

    private LockStoreException(
            String store,
            String tried,
            String advice,
            boolean mayHaveTakenEffect,
            @Nullable Throwable cause,
            boolean isTransient) {
        super(store + ": " + tried + "; " + advice, cause);
        this.store = Objects.requireNonNull(store, "store");
        this.mayHaveTakenEffect = mayHaveTakenEffect;
        this.isTransient = isTransient;
    }

    /** For backends: a timeout, a restart, a failover or an overload. The arguments are the constructor's. */
    public static LockStoreException transientFailure(
            String store, String tried, String advice, boolean mayHaveTakenEffect, @Nullable Throwable cause) {
        return new LockStoreException(store, tried, advice, mayHaveTakenEffect, cause, true);
    }

    /** For backends: a refused login, a missing right or an unknown format. The arguments are the constructor's. */
    public static LockStoreException permanentFailure(
            String store, String tried, String advice, boolean mayHaveTakenEffect, @Nullable Throwable cause) {
        return new LockStoreException(store, tried, advice, mayHaveTakenEffect, cause, false);
    }

    private static boolean isNetworkError(@Nullable Throwable error) {
        // Bounded, because a chain of causes can be circular.
        for (int depth = 0; error != null && depth < 20; depth++, error = error.getCause()) {
            if (error instanceof IOException || error instanceof TimeoutException) {
                return true;
            }
        }
        return false;
    }

    /** Whether a later attempt may succeed without an operator's action. A waiting acquire retries such failures. */
    public boolean isTransient() {
        return isTransient;
    }

    /** The store as people know it, without secrets. */
    public String store() {
        return store;
    }

    /**
     * Whether the request may have taken effect in the store, now or later. The client has then begun to undo it; see
     * {@link LockClient}.
     */
    public boolean mayHaveTakenEffect() {
        return mayHaveTakenEffect;
    }
}
