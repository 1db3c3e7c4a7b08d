package dev.mortise.lock;

/** What a call of a {@link Job} or of {@link Once} did. A body that throws has no outcome: its exception is thrown. */
public enum Outcome {
    /** The body ran in this call, and returned. */
    RAN,
    /** Nothing was left to do. For a job, this slot or a later one is marked, or the interval has not passed. */
    ALREADY_DONE,
    /** Another holder had the lock for the whole patience, so the work may still be undone. Retry, or alert. */
    BUSY
}
