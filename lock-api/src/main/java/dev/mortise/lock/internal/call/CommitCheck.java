package dev.mortise.lock.internal.call;

import dev.mortise.lock.LockEvent;
import dev.mortise.lock.LockListener;

/**
 * Lets a framework refuse a call that would end before its caller has committed. The methods run on the caller's thread,
 * before any request, and throw to refuse. A builder takes it as a listener, but it is not among the client's listeners.
 */
public interface CommitCheck extends LockListener {
    void beforeRecord(Object recipe);

    void beforeLock(String name);

    @Override
    default void onEvent(LockEvent event) {}
}
