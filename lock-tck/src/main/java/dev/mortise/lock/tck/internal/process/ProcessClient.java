package dev.mortise.lock.tck.internal.process;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;

/** The TCK's handle to a running {@link ClientProcess}: sends it commands and matches its responses. */
final class ProcessClient {
    private final Process process;
    private final Path file;
    private final Path errors;
    private final UnaryOperator<String> masking;
    private final OutputStream in;
    private final Map<Integer, CompletableFuture<String>> requested = new ConcurrentHashMap<>();
    private final AtomicInteger numbers = new AtomicInteger();
    private volatile boolean stopped;

    ProcessClient(Process process, Path file, Path errors, UnaryOperator<String> masking) {
        this.process = process;
        this.file = file;
        this.errors = errors;
        this.masking = masking;
        this.in = process.getOutputStream();
    }

    CompletableFuture<String> sendCommand(String what) throws IOException {
        int number = numbers.incrementAndGet();
        CompletableFuture<String> response = new CompletableFuture<>();
        requested.put(number, response);
        synchronized (in) {
            try {
                in.write((number + " " + what + "\n").getBytes(StandardCharsets.UTF_8));
                in.flush();
            } catch (IOException e) {
                throw new IOException(
                        "a client process exited unexpectedly: " + masking.apply(Files.readString(errors)), e);
            }
        }
        return response;
    }

    void readResponses(BufferedReader out) {
        try {
            for (String line = out.readLine(); line != null; line = out.readLine()) {
                if (line.startsWith("ok ")) {
                    String[] words = line.split(" ", 3);
                    CompletableFuture<String> response = requested.remove(Integer.parseInt(words[1]));
                    if (response != null) {
                        response.complete(words[2]);
                    }
                }
            }
        } catch (IOException e) {
            // The process was killed.
        }
        requested.values().forEach(response -> response.complete(""));
    }

    void signal(String signal) {
        if (process.isAlive()) {
            Signals.send(signal, process.pid());
        }
    }

    void end() throws InterruptedException {
        process.destroyForcibly();
        process.waitFor();
    }

    Process process() {
        return process;
    }

    Path file() {
        return file;
    }

    boolean isStopped() {
        return stopped;
    }

    void setStopped(boolean stopped) {
        this.stopped = stopped;
    }
}
