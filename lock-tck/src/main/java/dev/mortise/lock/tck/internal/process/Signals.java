package dev.mortise.lock.tck.internal.process;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Sends signals to processes. */
public final class Signals {
    private Signals() {}

    /** Implements {@link dev.mortise.lock.tck.Faults#signal}. */
    public static void send(String signal, long pid) {
        // A POSIX shell need not accept the prefix.
        String name = signal.replaceFirst("(?i)^SIG", "");
        try {
            // Every shell has kill built in, but not every system has the program.
            int code = new ProcessBuilder("sh", "-c", "kill -s \"$0\" \"$1\"", name, String.valueOf(pid))
                    .redirectErrorStream(true)
                    .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                    .start()
                    .waitFor();
            if (code != 0 && ProcessHandle.of(pid).isPresent()) {
                throw new IllegalStateException("kill -s " + name + " " + pid + " exited with status " + code);
            }
            long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(30);
            while (code == 0 && name.equals("STOP") && runs(pid)) {
                if (System.nanoTime() - end > 0) {
                    throw new IllegalStateException("process " + pid + " is still running after kill -s STOP");
                }
                TimeUnit.MICROSECONDS.sleep(100);
            }
        } catch (IOException e) {
            throw new IllegalStateException("kill -s " + name + " " + pid, e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted during kill -s " + name + " " + pid, e);
        }
    }

    /** Whether the process has a thread that is neither stopped nor dead; see proc(5). False without /proc. */
    private static boolean runs(long pid) {
        try (Stream<Path> threads = Files.list(Path.of("/proc", String.valueOf(pid), "task"))) {
            for (Path thread : threads.toList()) {
                String stat = Files.readString(thread.resolve("stat"), StandardCharsets.ISO_8859_1);
                // The state follows the process name, which may contain any character.
                if ("TtZXx".indexOf(stat.charAt(stat.lastIndexOf(')') + 2)) < 0) {
                    return true;
                }
            }
            return false;
        } catch (IOException | UncheckedIOException e) {
            // A thread or the whole process has exited meanwhile, or this system has no /proc.
            return Files.exists(Path.of("/proc", String.valueOf(pid), "task"));
        }
    }
}
