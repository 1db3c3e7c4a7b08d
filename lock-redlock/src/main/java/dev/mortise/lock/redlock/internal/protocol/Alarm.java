package dev.mortise.lock.redlock.internal.protocol;

/** The protocol's timer. */
public interface Alarm {
    /**
     * Runs the work once after this many nanoseconds, on any thread.
     *
     * @return cancels the work; harmless after it has run
     */
    Runnable after(long nanos, Runnable work);
}
