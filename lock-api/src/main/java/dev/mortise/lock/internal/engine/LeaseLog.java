package dev.mortise.lock.internal.engine;

import dev.mortise.lock.LockException;
import dev.mortise.lock.Loss;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.spi.Claim;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.List;

/**
 * Logs lost leases and failing renewals. An outage affects every lease at once, so each kind has a rate limit. Guarded by
 * the engine's mutex; the logger is called on another thread, because it may block.
 */
final class LeaseLog {
    private static final Logger LOG = System.getLogger("dev.mortise.lock.leases");
    private static final int MOST_PER_WINDOW = 10;

    private final EngineContext context;
    private final LogLimit losses;
    private final LogLimit failures;
    private final LogLimit closed;

    LeaseLog(EngineContext context) {
        this.context = context;
        losses = limit(Level.WARNING, "were lost");
        failures = limit(Level.WARNING, "could not be renewed");
        closed = limit(Level.INFO, "ended because their client was closed");
    }

    private LogLimit limit(Level level, String what) {
        return new LogLimit(context, LOG, level, MOST_PER_WINDOW, "leases in " + context.store() + " " + what);
    }

    void lost(Hold hold, Loss loss) {
        Throwable cause = context.api().cause(loss);
        String why;
        if (cause != null) {
            why = "; last error: " + describe(cause);
        } else if (loss.reason() == Loss.Reason.REVOKED) {
            why = context.isClosed() ? "" : "; the lock was broken, or the store lost its data or the session";
        } else if (hold.endsAtLimit()) {
            why = "";
        } else if (hold.isRenewing()) {
            why = "; a renewal had no response yet, so the store or the network was slow, or this process was paused";
        } else {
            why = "; no renewal failed, so this process was probably paused";
        }
        (context.isClosed() ? closed : losses).add("lost after " + heldFor(hold) + ": " + loss + why);
    }

    void renewalFailed(Hold hold, Throwable failure) {
        failures.add("the lease of '" + Claim.printable(hold.claim().name()) + "' with token " + hold.token() + " in "
                + context.store() + ", held for " + heldFor(hold) + ", could not be renewed and is lost in "
                + Nanos.seconds(hold.end() - context.now()) + " unless a retry succeeds: " + describe(failure));
    }

    private String heldFor(Hold hold) {
        return Nanos.seconds(context.now() - hold.acquiredAt());
    }

    private static String describe(Throwable failure) {
        return failure instanceof LockException ? String.valueOf(failure.getMessage()) : failure.toString();
    }

    /** Logs the numbers of omitted messages now. */
    void flush() {
        List.of(losses, failures, closed).forEach(LogLimit::flush);
    }
}
