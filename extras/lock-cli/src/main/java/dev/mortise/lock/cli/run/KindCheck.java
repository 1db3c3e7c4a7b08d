package dev.mortise.lock.cli.run;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.cli.console.Text;
import dev.mortise.lock.cli.store.Holders;
import dev.mortise.lock.cli.store.Related;
import dev.mortise.lock.cli.store.Target;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Warns, while the command runs, if an exclusive lock and a shared lock of one name are both held. */
final class KindCheck {
    private final CompletableFuture<Void> done = new CompletableFuture<>();
    private final boolean namesKind;
    private volatile boolean stopped;

    /** The check takes 33 reads, so it ends with the command unless the user has named the kind of lock. */
    KindCheck(boolean namesKind) {
        this.namesKind = namesKind;
    }

    void start(LockClient client, Target target) {
        if (Text.isQuiet() || target.kind() == Target.Kind.PERMIT) {
            done.complete(null);
            return;
        }
        Thread thread = new Thread(() -> check(client, target), "mortise-kind-check");
        thread.setDaemon(true);
        thread.start();
    }

    private void check(LockClient client, Target target) {
        Target.Kind other = target.kind() == Target.Kind.EXCLUSIVE ? Target.Kind.WRITE : Target.Kind.EXCLUSIVE;
        try {
            Related held = Related.first(
                    new Target(target.name(), other, 1).obstacles(),
                    name -> stopped ? null : client.holder(name).orElse(null));
            if (held != null) {
                Text.notice("warning: an exclusive lock and a shared lock do not exclude each other, and "
                        + Holders.describe(held.lock(), held.holder()) + "; use --write in place of --exclusive");
            }
        } catch (RuntimeException e) {
            // The warning is optional.
        } finally {
            done.complete(null);
        }
    }

    /** Waits briefly, so that the client is not closed under a read. */
    void end() {
        stopped = !namesKind;
        done.completeOnTimeout(null, 1, TimeUnit.SECONDS).join();
        stopped = true;
    }
}
