package dev.mortise.lock.internal.engine;

/** The thread and the stack trace of an acquire or adopt, for warnings about leaks and self-deadlock. */
record Caller(long threadId, Throwable stack) {
    static Caller of(String operation) {
        return new Caller(Thread.currentThread().getId(), new Throwable(operation + " was called here"));
    }
}
