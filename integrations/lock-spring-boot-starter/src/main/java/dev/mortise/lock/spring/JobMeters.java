package dev.mortise.lock.spring;

/** Keeps Micrometer, which is optional, out of the class that finds the jobs. */
interface JobMeters {
    void expect(LockedMethod job);
}
