package dev.mortise.lock.jdbc;

import dev.mortise.lock.tck.Faults;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/** A child JVM, which is killed through its process handle and never by name. */
final class Child implements AutoCloseable {
    private final Process process;
    private final BlockingQueue<String> lines = new LinkedBlockingQueue<>();
    private final Thread reader;

    private Child(Process process) {
        this.process = process;
        reader = new Thread(() -> {
            try (BufferedReader in =
                    new BufferedReader(new InputStreamReader(process.getInputStream(), StandardCharsets.UTF_8))) {
                for (String line = in.readLine(); line != null; line = in.readLine()) {
                    lines.add(line);
                }
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
        reader.setDaemon(true);
        reader.start();
    }

    /** Runs {@code main} with this JVM's class path. Its standard error is merged into its output. */
    static Child start(List<String> jvmOptions, Class<?> main, String... arguments) throws IOException {
        return start(Map.of(), jvmOptions, main, arguments);
    }

    /** Runs {@code main} with additional environment variables. */
    static Child start(Map<String, String> more, List<String> jvmOptions, Class<?> main, String... arguments)
            throws IOException {
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(
                List.of("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", System.getProperty("java.class.path")));
        if (Runtime.version().feature() >= 22) {
            // Without this flag, these JVMs print a warning when the driver loads its native library.
            command.add("--enable-native-access=ALL-UNNAMED");
        }
        // Keep SLF4J, which the connection pools use, from warning that it has no provider.
        command.add("-Dslf4j.internal.verbosity=ERROR");
        command.addAll(jvmOptions);
        command.add(main.getName());
        command.addAll(Arrays.asList(arguments));
        ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true);
        Map<String, String> environment = builder.environment();
        environment.remove("JAVA_TOOL_OPTIONS");
        environment.putAll(more);
        return new Child(builder.start());
    }

    /** Returns the next line, or null after the timeout or if the child has ended. */
    String line(long millis) throws InterruptedException {
        long end = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(millis);
        while (true) {
            String line = lines.poll(Math.min(20, millis), TimeUnit.MILLISECONDS);
            if (line != null || System.nanoTime() >= end || (!reader.isAlive() && lines.isEmpty())) {
                return line;
            }
        }
    }

    /** Waits for the child to end, and returns its remaining lines. */
    List<String> rest() throws InterruptedException {
        if (!process.waitFor(60, TimeUnit.SECONDS)) {
            throw new AssertionError("the child does not end");
        }
        reader.join(10_000);
        List<String> all = new ArrayList<>();
        lines.drainTo(all);
        return all;
    }

    /** Sends the signal STOP or CONT. */
    void signal(String name) {
        Faults.signal(name, process.pid());
    }

    /** Kills the child and leaves its output readable. {@code Process.destroyForcibly} would close the stream. */
    void kill() throws InterruptedException {
        process.toHandle().destroyForcibly();
        process.waitFor();
    }

    @Override
    public void close() {
        process.destroyForcibly();
    }
}
