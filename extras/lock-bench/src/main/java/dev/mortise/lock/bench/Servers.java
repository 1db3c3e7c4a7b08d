package dev.mortise.lock.bench;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * The running servers of one store, on the loopback.
 *
 * @param ports the ports that clients connect to
 * @param requests counts the requests so far, other than its own
 */
record Servers(List<Integer> ports, String version, LongSupplier requests, Supplier<List<Long>> pids, Runnable stop) {
    /** The CPU time of the processes and their exited children. PostgreSQL has one child per connection. */
    Duration cpu() {
        long ticks = 0;
        for (long pid : pids.get()) {
            try {
                String line = Files.readString(Path.of("/proc/" + pid + "/stat"), StandardCharsets.ISO_8859_1);
                String[] words = line.substring(line.lastIndexOf(')') + 2).split(" ", -1);
                // These are utime, stime, cutime and cstime of proc(5); the array starts at its third field.
                for (int i = 11; i <= 14; i++) {
                    ticks += Long.parseLong(words[i]);
                }
            } catch (IOException e) {
                // The process has exited, and its time is included in its parent's.
            }
        }
        return Duration.ofMillis(ticks * 10);
    }
}
