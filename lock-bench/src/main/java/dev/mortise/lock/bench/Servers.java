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
    /** What clients are told of where they are. */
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

    /** What they have counted so far, over all of them. */
    Counts counts();

    /** What they have used of the processors. */
    Duration cpu();

    @Override
    void close();

    /**
     * What servers have counted.
     *
     * @param calls by the store's own name for a request
     * @param reads how often they read from a socket, or where that is not counted, how many messages came
     * @param ownReads those of {@code reads} that were for the counting, between two of these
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

        /** EVAL, EVALSHA, FCALL and their kin. */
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

    /**
     * What these processes have used, with those of their children that have ended: PostgreSQL ends one with each connection.
     */
    static Duration cpu(List<Long> pids) {
        long ticks = 0;
        for (long pid : pids) {
            try {
                String line = Files.readString(Path.of("/proc/" + pid + "/stat"), StandardCharsets.ISO_8859_1);
                String[] words = line.substring(line.lastIndexOf(')') + 2).split(" ", -1);
                // utime, stime, cutime, cstime of proc(5), whose third word is the first one here.
                for (int i = 11; i <= 14; i++) {
                    ticks += Long.parseLong(words[i]);
                }
            } catch (IOException e) {
                // It has ended, and its parent has its time.
            }
        }
        return Duration.ofMillis(ticks * 10);
    }
}
