package dev.mortise.lock.redlock.internal.protocol;

/** The result of an acquire. */
public sealed interface Outcome {
    /** A majority has this token. The lease counts from {@code since}, a reading of the ticker. */
    record Granted(long token, long since) implements Outcome {}

    /**
     * Another owner holds the lock. This owner's keys are released, and it must not be reused.
     *
     * @param restMillis when a majority will be free unless the holder renews; -1 if unknown
     */
    record Held(long restMillis) implements Outcome {}
}
