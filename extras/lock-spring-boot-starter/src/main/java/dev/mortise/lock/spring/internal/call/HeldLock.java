package dev.mortise.lock.spring.internal.call;

import dev.mortise.lock.Lease;

/** One lock of a call, and what ends the call's use of it. */
public record HeldLock(Lease lease, Runnable release) {}
