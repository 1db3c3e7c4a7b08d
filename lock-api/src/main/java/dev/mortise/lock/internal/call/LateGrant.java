package dev.mortise.lock.internal.call;

import dev.mortise.lock.LockStoreException;
import org.jspecify.annotations.Nullable;

/**
 * The cause of an acquire that failed only because of a grant that nobody uses: its own, which had expired on arrival, or
 * an earlier one that the client has yet to release. It is no outage of the store.
 */
public final class LateGrant extends Exception {
    private static final long serialVersionUID = 1;

    public LateGrant(String message, @Nullable Throwable cause) {
        super(message, cause, false, false);
    }

    public static boolean caused(LockStoreException failure) {
        return failure.getCause() instanceof LateGrant;
    }
}
