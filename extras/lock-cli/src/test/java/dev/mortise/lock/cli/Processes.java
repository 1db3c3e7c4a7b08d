package dev.mortise.lock.cli;

import static org.awaitility.Awaitility.await;

import dev.mortise.lock.cli.guardian.Machine;
import dev.mortise.lock.tck.Faults;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/** Tracks every process that a test starts, even orphans, by an inherited environment variable. Closing kills them. */
public final class Processes implements AutoCloseable {
    private static final String VARIABLE = "MORTISE_TEST_MARK";

    private final String id = UUID.randomUUID().toString();

    /** Makes the builder's processes tracked. */
    public ProcessBuilder track(ProcessBuilder builder) {
        builder.environment().put(VARIABLE, id);
        return builder;
    }

    public record Found(long pid, String line) {
        @Override
        public String toString() {
            return pid + " " + line.substring(0, Math.min(100, line.length())).strip();
        }
    }

    /** Returns the live tracked processes whose environment has all of these entries. */
    public List<Found> alive(String... texts) {
        List<Found> found = new ArrayList<>();
        try (DirectoryStream<Path> all = Files.newDirectoryStream(Path.of("/proc"), "[0-9]*")) {
            for (Path process : all) {
                try {
                    String environment =
                            "\0" + Files.readString(process.resolve("environ"), StandardCharsets.ISO_8859_1);
                    if (!environment.contains("\0" + VARIABLE + "=" + id + "\0")) {
                        continue;
                    }
                    boolean matches = true;
                    for (String text : texts) {
                        matches &= environment.contains("\0" + text + "\0");
                    }
                    long pid = Long.parseLong(process.getFileName().toString());
                    Machine.Stat stat = Machine.stat(pid);
                    if (matches && stat != null && stat.alive) {
                        String line = Files.readString(process.resolve("cmdline"), StandardCharsets.ISO_8859_1)
                                .replace('\0', ' ');
                        found.add(new Found(pid, line));
                    }
                } catch (IOException e) {
                    // The process has exited.
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return found;
    }

    public void awaitNone(Duration within, String... texts) {
        await().atMost(within)
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(20))
                .until(() -> alive(texts), List::isEmpty);
    }

    public static void signal(String name, long pid) {
        Faults.signal(name, pid);
    }

    public static char state(long pid) {
        try {
            String line = Files.readString(Path.of("/proc", Long.toString(pid), "stat"), StandardCharsets.ISO_8859_1);
            return line.charAt(line.lastIndexOf(')') + 2);
        } catch (IOException e) {
            return 'X';
        }
    }

    @Override
    public void close() {
        for (int i = 0; i < 100; i++) {
            List<Found> left = alive();
            if (left.isEmpty()) {
                return;
            }
            left.forEach(process -> ProcessHandle.of(process.pid()).ifPresent(ProcessHandle::destroyForcibly));
        }
    }
}
