package dev.mortise.lock;

import java.io.IOException;
import java.util.Objects;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/**
 * The store gave no usable response. The message names the store, the operation and the remedy.
 *
 * <p>It never means that another caller holds the lock, which is reported as an empty result.
 */
public final class LockStoreException extends LockException {
    private static final long serialVersionUID = 1;

    private final String store;
    private final boolean mayHaveTakenEffect;
    private final boolean isTransient;

    /**
     * Creates a failure, for backends. It counts as {@linkplain #isTransient() transient} if its outcome is unknown, or
     * an {@link IOException} or a {@link TimeoutException} caused it. To decide that yourself, use
     * {@link #transientFailure} or {@link #permanentFailure}.
     *
     * @param store the store's address, without secrets
     * @param tried the operation and its result, such as {@code acquire invoice-42: connection refused}
     * @param advice the remedy, such as {@code check that the server runs}
     * @param mayHaveTakenEffect false only if the request certainly changed nothing in the store, and never will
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

    /** The store's address, without secrets. */
    public String store() {
        return store;
    }

    /**
     * Whether the request may have taken effect in the store, or still may. If it was an acquire, the client is already
     * undoing it; see {@link LockClient}.
     */
    public boolean mayHaveTakenEffect() {
        return mayHaveTakenEffect;
    }
}
