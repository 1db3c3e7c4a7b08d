package dev.mortise.lock.redlock;

/** What came of an acquire. */
sealed interface Outcome {
    /** A majority has this token. The lease counts from {@code since}, a reading of the ticker. */
    record Granted(long token, long since) implements Outcome {}

    /**
     * Others have it. What this owner had is given back, and it must not ask again.
     *
     * @param restMillis when enough servers will be free unless something is renewed; -1 if that is not known
     */
    record Held(long restMillis) implements Outcome {}
}
