package dev.mortise.lock;

import dev.mortise.lock.spi.Claim;
import java.time.Instant;

/** The result of one call of a {@link Job} in this client. Immutable. */
public final class JobEvent {
    /** How the call ended. */
    public enum Kind {
        /** The body returned, and its lease was not lost. */
        SUCCEEDED,
        /** The call threw: the body failed, its lease was lost, or the store stayed unavailable. */
        FAILED,
        /** See {@link Outcome#ALREADY_DONE}. */
        ALREADY_DONE,
        /** See {@link Outcome#BUSY}. */
        BUSY,
        /** A {@code tryAcquire} method returned the job's lease, so the client does not learn the run's result. */
        STARTED
    }

    private final Kind kind;
    private final String name;
    private final Instant time;

    JobEvent(Kind kind, String name, Instant time) {
        this.kind = kind;
        this.name = name;
        this.time = time;
    }

    public Kind kind() {
        return kind;
    }

    /** The job's name. */
    public String name() {
        return name;
    }

    /** When the call ended. */
    public Instant time() {
        return time;
    }

    @Override
    public String toString() {
        return kind + " " + Claim.printable(name);
    }
}
