package dev.mortise.lock.etcd;

import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import java.time.Duration;

/** The configuration of one backend. */
record Settings(String prefix, BackendContext context) {
    static final Duration LONGEST = Duration.ofDays(365);

    StoredLayout keys(String name) {
        return StoredLayout.of(prefix, name);
    }

    /** The start of the key range of all locks. */
    String firstKey() {
        return prefix + "//";
    }

    String endKey() {
        return prefix + "/0";
    }

    long now() {
        return context.nanoTime();
    }

    /** The nanoseconds without a response after which a request is resent. A call has time for four attempts. */
    long resendAfter() {
        return context.callTimeout().toNanos() / 4;
    }

    /** The time limit of a call. It leaves part of the call timeout for scheduling delays. */
    Duration budget() {
        return Duration.ofNanos(Math.max(1, context.callTimeout().toNanos() / 100 * 85));
    }

    /** The deadline for one step of a longer wait. */
    Deadline step(Deadline whole) {
        return whole.part(budget());
    }

    /** Returns the claim's lease rounded up to whole seconds, which is etcd's unit. */
    static long seconds(Claim claim) {
        if (claim.lease().compareTo(LONGEST) > 0) {
            throw new IllegalArgumentException("lease must be at most " + LONGEST.toDays() + " days: " + claim.lease());
        }
        return claim.lease().plusSeconds(1).minusNanos(1).toSeconds();
    }
}
