package dev.mortise.lock.internal.engine;

import dev.mortise.lock.LockListener;
import dev.mortise.lock.internal.call.CommitCheck;
import java.util.List;

/** The checks with which a framework refuses a call inside its caller's transaction. Immutable. */
public final class CommitChecks {
    private final List<CommitCheck> checks;

    private CommitChecks(List<CommitCheck> checks) {
        this.checks = checks;
    }

    /** A framework passes its checks as listeners. This removes them from the list, because they need no events. */
    static CommitChecks takeFrom(List<LockListener> listeners) {
        List<CommitCheck> checks = listeners.stream()
                .filter(CommitCheck.class::isInstance)
                .map(CommitCheck.class::cast)
                .toList();
        listeners.removeAll(checks);
        return new CommitChecks(checks);
    }

    /** Call it before work whose success is recorded. */
    public void beforeRecord(Object recipe, LeaseOptions options) {
        if (options.checked()) {
            checks.forEach(each -> each.beforeRecord(recipe));
        }
    }

    /** Call it before the calling thread takes an exclusive lock. */
    public void beforeLock(String name, LeaseOptions options) {
        if (options.checked()) {
            checks.forEach(each -> each.beforeLock(name));
        }
    }
}
