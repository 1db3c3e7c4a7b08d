package dev.mortise.lock.tck.internal.model;

import dev.mortise.lock.internal.concurrent.Threads;
import java.util.concurrent.TimeUnit;

/** The clock of a run: the machine's, or a virtual one in the TCK's own tests. */
public interface Clock {
    Clock MACHINE = new Clock() {
        @Override
        public long now() {
            return System.nanoTime();
        }

        @Override
        public void sleepUntil(long at) throws InterruptedException {
            for (long left = at - now(); left > 0; left = at - now()) {
                TimeUnit.NANOSECONDS.sleep(left);
            }
        }

        @Override
        public void at(long when, Runnable what) {
            Threads.start("lock-tck-clock", () -> {
                try {
                    sleepUntil(when);
                } catch (InterruptedException e) {
                    // No other code has a reference to this thread. If it is interrupted anyway, run the task now.
                }
                what.run();
            });
        }

        @Override
        public boolean isVirtual() {
            return false;
        }
    };

    /** Returns the time in nanoseconds, with the same origin as {@link dev.mortise.lock.spi.Grant#since()}. */
    long now();

    void sleepUntil(long at) throws InterruptedException;

    /** Runs the task at that time or later, even while the caller is blocked. */
    void at(long when, Runnable what);

    /** Whether time advances only through {@link #sleepUntil} and store calls, all on one thread. */
    boolean isVirtual();
}
