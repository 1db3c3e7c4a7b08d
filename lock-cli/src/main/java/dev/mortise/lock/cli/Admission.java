package dev.mortise.lock.cli;

import dev.mortise.lock.DistributedLock;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** How {@code mortise run} gets its lock: by waiting, or only if the job is due. */
interface Admission {
    interface Work {
        /** Runs the command, releases the lease if asked to, and returns the exit code. */
        int run(Lease lease, boolean release) throws Failure, InterruptedException;
    }

    interface Connector {
        LockClient get() throws Failure, InterruptedException;
    }

    /** Returns the exit code of the work, or prints why it was not run and returns the code for that. */
    int run(Connector connect, String name, Work work) throws Failure, InterruptedException;

    /** Waits for the lock; without a limit if the patience is null. */
    static Admission waiting(@Nullable Duration patience, int conflict) {
        return (connect, name, work) -> {
            try (LockClient client = connect.get()) {
                DistributedLock lock = client.lock(name);
                Optional<Lease> lease = patience == null ? Optional.of(lock.acquire()) : lock.tryAcquire(patience);
                if (lease.isEmpty()) {
                    Text.notice(Text.quoted(name) + " is held by another owner");
                    return conflict;
                }
                return work.run(lease.get(), true);
            }
        };
    }
}
