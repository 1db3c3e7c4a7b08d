package dev.mortise.lock.bench;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** The servers of one tier, on the loopback. Any thread may close them. */
interface Servers extends AutoCloseable {
    /** The ports that clients connect to. */
    List<Integer> ports();

    /** The ports for {@link Deployment#NETWORK}. A cluster gives one follower, so that no client is closer to the leader. */
    default List<Integer> remotePorts() {
        return ports();
    }

    /** Stops one of {@link #ports} cleanly and starts it with its data. Returns when it serves again. */
    default void restart(int member) {
        throw new UnsupportedOperationException("not a replicated store");
    }

    /** The name of the program, and its version. */
    String version();

    /** The servers' counters so far, summed over all of them. */
    Counts counts();

    /** The CPU time that the servers have used. */
    Duration cpu();

    @Override
    void close();

    /**
     * A reading of the servers' counters.
     *
     * @param calls the number of requests, by the store's name for each
     * @param reads the number of socket reads or, if the store does not count those, of received messages
     * @param ownReads how many of the reads between two readings are caused by the reading itself
     */
    record Counts(Map<String, Long> calls, long reads, long ownReads, double cpuSeconds) {
        Counts since(Counts before) {
            Map<String, Long> more = new TreeMap<>();
            calls.forEach((name, count) -> {
                long difference = count - before.calls.getOrDefault(name, 0L);
                if (difference > 0) {
                    more.put(name, difference);
                }
            });
            return new Counts(more, reads - before.reads - ownReads, 0, cpuSeconds - before.cpuSeconds);
        }

        /** The number of script calls, such as EVAL, EVALSHA and FCALL. */
        long scripts() {
            return calls.entrySet().stream()
                    .filter(each ->
                            each.getKey().startsWith("eval") || each.getKey().startsWith("fcall"))
                    .mapToLong(Map.Entry::getValue)
                    .sum();
        }

        long commands() {
            return calls.values().stream().mapToLong(Long::longValue).sum();
        }
    }

    /** The CPU time of these processes and their exited children. PostgreSQL has one child per connection. */
    static Duration cpu(List<Long> pids) {
        long ticks = 0;
        for (long pid : pids) {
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
