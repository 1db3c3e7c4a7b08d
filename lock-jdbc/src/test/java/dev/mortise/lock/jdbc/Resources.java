package dev.mortise.lock.jdbc;

import java.util.ArrayDeque;
import java.util.Deque;

/** Closes what a test has opened, in reverse order. */
final class Resources {
    private final Deque<AutoCloseable> open = new ArrayDeque<>();

    <T extends AutoCloseable> T add(T resource) {
        open.push(resource);
        return resource;
    }

    void close() throws Exception {
        for (AutoCloseable each : open) {
            each.close();
        }
    }
}
