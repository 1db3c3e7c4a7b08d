package dev.mortise.lock.redlock;

/** The protocol's timer. */
interface Alarm {
    /**
     * Runs the work once after this many nanoseconds, on any thread.
     *
     * @return cancels the work; harmless after it has run
     */
    Runnable after(long nanos, Runnable work);
}
