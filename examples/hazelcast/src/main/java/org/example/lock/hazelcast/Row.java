package org.example.lock.hazelcast;

import java.io.InvalidObjectException;
import java.io.Serial;
import java.io.Serializable;

/**
 * The map's permanent entry for a name: the owner of the live claim, if there is one, and the last token.
 *
 * <p>The end of the lease is a reading of this JVM's {@code System.nanoTime()}, which means nothing in another JVM. The
 * serialized form therefore has the remaining time, and the receiver counts it from the arrival. No wall clock is used,
 * and a member that takes over never ends a lease early.
 *
 * @param owner the owner id; empty if the lock is free
 * @param token the token of the latest grant; 0 if there was none
 * @param end the end of the lease, by the clock of this JVM
 */
record Row(String owner, long token, long end) implements Serializable {
    static final Row NEW = new Row("", 0, 0);

    boolean live() {
        return !owner.isEmpty() && rest() > 0;
    }

    boolean heldBy(String other) {
        return owner.equals(other) && live();
    }

    /** Nanoseconds to the end of the lease. */
    long rest() {
        return end - System.nanoTime();
    }

    /** Creates a row whose lease starts now. */
    static Row from(String owner, long token, long leaseNanos) {
        return new Row(owner, token, System.nanoTime() + leaseNanos);
    }

    @Serial
    private Object writeReplace() {
        return new Sent(Sent.FORMAT, owner, token, rest());
    }

    /** The serialized form of a row. */
    private record Sent(int format, String owner, long token, long rest) implements Serializable {
        /** Increase this when the meaning of the stored data changes. */
        private static final int FORMAT = 1;

        @Serial
        private Object readResolve() throws InvalidObjectException {
            if (format != FORMAT) {
                throw new InvalidObjectException("the locks are kept in format " + format + ", and this is for " + FORMAT
                        + ": run one version of lock-hazelcast on all members and clients");
            }
            return from(owner, token, rest);
        }
    }
}
