package dev.mortise.lock.cli.run;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.cli.console.Failure;
import dev.mortise.lock.cli.console.Text;
import dev.mortise.lock.cli.store.Target;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** How {@code mortise run} gets its lock: by waiting, or only if the job is due. */
interface Admission {
    /**
     * The end of a run.
     *
     * @param complete false if the command may have been cut short, whatever its exit code
     * @param childrenTimedOut whether the only reason for that is a time limit that ended its children
     */
    record Exit(int code, boolean complete, boolean childrenTimedOut) {
        Exit(int code, boolean complete) {
            this(code, complete, false);
        }
    }

    interface Work {
        /** Runs the command, and releases the lease if asked to. */
        Exit run(Lease lease, boolean release) throws Failure, InterruptedException;
    }

    interface Connector {
        LockClient get() throws Failure, InterruptedException;
    }

    /** Returns the exit code of the work, or prints why it was not run and returns the code for that. */
    int run(Connector connect, Target target, Contention contention, Work work) throws Failure, InterruptedException;

    /** Waits for the lock; without a limit if the patience is null. */
    static Admission waiting(@Nullable Duration patience, int conflict) {
        return (connect, target, contention, work) -> {
            try (LockClient client = connect.get()) {
                if (patience == null || !patience.isZero()) {
                    contention.beginWait(client);
                }
                Optional<Lease> lease = target.acquire(client, patience);
                if (lease.isEmpty()) {
                    if (!Text.isQuiet()) {
                        Text.complain(contention.refusal(client));
                    }
                    return conflict;
                }
                return work.run(lease.get(), true).code();
            }
        };
    }
}
