package dev.mortise.lock.spring.internal.store;

import dev.mortise.lock.spring.internal.method.LockedMethod;

/** Keeps Micrometer, which is optional, out of the class that finds the jobs. */
public interface JobMeters {
    void expect(LockedMethod job);
}
