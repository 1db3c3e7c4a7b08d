package dev.mortise.lock.redlock;

/** How the protocol waits. */
interface Alarm {
    /**
     * Runs the work once after this time, in nanoseconds, on any thread.
     *
     * @return takes it back; too late is no mistake
     */
    Runnable after(long nanos, Runnable work);
}
