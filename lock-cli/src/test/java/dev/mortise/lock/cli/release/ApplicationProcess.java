package dev.mortise.lock.cli.release;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** An {@link Application} in its own JVM. */
final class ApplicationProcess implements AutoCloseable {
    private final Process process;
    private final Path output;
    private int sent;

    ApplicationProcess(String classPath, List<String> arguments, Path folder) throws IOException {
        List<String> command = new ArrayList<>(List.of(
                ReleasedBuild.jdkTool("java"),
                "-XX:TieredStopAtLevel=1",
                "-Djava.io.tmpdir=" + folder,
                "-cp",
                classPath,
                Application.class.getName()));
        command.addAll(arguments);
        output = Files.createTempFile(folder, "application", ".log");
        process = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(output.toFile())
                .start();
    }

    String call(String command) throws IOException {
        send(command);
        return response();
    }

    long number(String command) throws IOException {
        return Long.parseLong(call(command));
    }

    void send(String command) throws IOException {
        sent++;
        process.getOutputStream().write((command + "\n").getBytes(StandardCharsets.UTF_8));
        process.getOutputStream().flush();
    }

    /** Waits for the response to the last command. */
    String response() throws IOException {
        await().atMost(Duration.ofMinutes(1))
                .pollInterval(Duration.ofMillis(5))
                .until(() -> !process.isAlive() || responses().size() == sent);
        assertThat(responses()).as("output: %s", Files.readString(output)).hasSize(sent);
        return responses().get(sent - 1).substring(Application.RESPONSE.length());
    }

    private List<String> responses() throws IOException {
        String text = Files.readString(output);
        return text.substring(0, text.lastIndexOf('\n') + 1)
                .lines()
                .filter(line -> line.startsWith(Application.RESPONSE))
                .toList();
    }

    @Override
    public void close() throws IOException, InterruptedException {
        try {
            process.getOutputStream().close();
            assertThat(process.waitFor(30, TimeUnit.SECONDS))
                    .as("the application exits")
                    .isTrue();
        } finally {
            process.destroyForcibly();
        }
    }
}
