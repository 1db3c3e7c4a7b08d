package dev.mortise.lock.redlock;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.redlock.internal.protocol.Node;
import dev.mortise.lock.spi.BackendContext;
import org.jspecify.annotations.Nullable;

/**
 * Decides whether one call is sent again after a failure. A resend can succeed even after a timeout: the client notices
 * only by that timeout that a firewall has dropped its connections, and the next request gets new ones. Used by the
 * calling thread only.
 */
final class Resends {
    /** How many immediate failures are retried. A connection may be replaced just after a request was sent on it. */
    private static final int MOST_QUICK = 2;

    private final Deadline limit;
    private final long nodeTimeout;
    private long leftAtSend;
    private int quick;
    private @Nullable LockStoreException inDoubt;

    Resends(BackendContext context, Node.Terms terms) {
        limit = Deadline.after(context.callTimeout());
        nodeTimeout = RedlockBackend.nodeTimeout(context, terms.attemptMillis());
        leftAtSend = limit.left();
    }

    /** The deadline of the whole call. */
    Deadline limit() {
        return limit;
    }

    void retryOrThrow(LockStoreException failure, boolean closed) {
        if (failure.mayHaveTakenEffect()) {
            inDoubt = failure;
        }
        long left = limit.left();
        quick += leftAtSend - left < nodeTimeout / 2 ? 1 : 0;
        leftAtSend = left;
        if (closed || !failure.isTransient() || quick > MOST_QUICK || left < 2 * nodeTimeout) {
            throwIfInDoubt();
            throw failure;
        }
    }

    /** Throws the last failure that may have taken effect, if there is one. */
    void throwIfInDoubt() {
        if (inDoubt != null) {
            throw inDoubt;
        }
    }
}
