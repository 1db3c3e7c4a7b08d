package dev.mortise.lock.tck.testing;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.tck.Faults;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A server that a test runs as a child process, with a temporary folder and a log. It can be restarted, and is closed
 * when the JVM exits at the latest.
 */
public final class ServerProcess implements AutoCloseable {
    private static final int START_ATTEMPTS = 10;

    private final Path folder;
    private final String closeSignal;
    private final Thread atExit = new Thread(this::close);
    private volatile Process process;

    /** Builds the command for an attempt, counted from 0. A later attempt may choose another port. */
    public interface Command {
        ProcessBuilder build(int attempt) throws IOException;
    }

    public ServerProcess() {
        this("KILL");
    }

    /**
     * Creates a server that is shut down with this signal, for one that needs an orderly exit to free system resources.
     */
    public ServerProcess(String closeSignal) {
        this.closeSignal = closeSignal;
        try {
            // A short path, because it may hold a Unix socket; readable, because some servers drop root.
            folder = Files.createTempDirectory("mts");
            Files.setPosixFilePermissions(folder, PosixFilePermissions.fromString("rwxr-xr-x"));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        Runtime.getRuntime().addShutdownHook(atExit);
    }

    /** The command for a server on this JVM's class path, made absolute because the server runs in its folder. */
    public static ProcessBuilder java(List<String> arguments) {
        String classPath = Stream.of(ChildJvm.CLASS_PATH.split(File.pathSeparator, -1))
                .map(entry -> Path.of(entry).toAbsolutePath().toString())
                .collect(Collectors.joining(File.pathSeparator));
        ProcessBuilder builder = ChildJvm.java(List.of("-cp", classPath));
        builder.command().addAll(arguments);
        return builder;
    }

    /** Starts the server and waits until it is ready. Retries if it exits first, as it does when its port is taken. */
    public void start(Command command, Callable<Boolean> ready) {
        for (int attempt = 0; attempt < START_ATTEMPTS; attempt++) {
            try {
                process = command.build(attempt)
                        .directory(folder.toFile())
                        .redirectErrorStream(true)
                        .redirectOutput(ProcessBuilder.Redirect.appendTo(
                                folder.resolve("log").toFile()))
                        .start();
            } catch (IOException e) {
                throw new AssertionError(e.getMessage() + "; ./verify installs missing servers", e);
            }
            if (await(ready)) {
                return;
            }
        }
        throw new AssertionError("the server does not start: " + log());
    }

    /** Polls for up to three minutes; an exception means "not yet". Returns false if the server has exited. */
    public boolean await(Callable<Boolean> condition) {
        Deadline deadline = Deadline.after(Duration.ofMinutes(3));
        Exception last = null;
        while (isAlive()) {
            try {
                if (condition.call()) {
                    return isAlive();
                }
            } catch (Exception e) {
                last = e;
            }
            if (deadline.isOver()) {
                throw new AssertionError("the server is not ready after three minutes: " + log(), last);
            }
            deadline.pauseUninterruptibly(TimeUnit.MILLISECONDS.toNanos(5));
        }
        return false;
    }

    /** A readiness check: the loopback port accepts connections. */
    public static Callable<Boolean> listensOn(int port) {
        return () -> {
            try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
                return socket.isConnected();
            }
        };
    }

    public Path folder() {
        return folder;
    }

    public String log() {
        try {
            return Files.readString(folder.resolve("log"));
        } catch (IOException e) {
            return e.toString();
        }
    }

    public long pid() {
        return process.pid();
    }

    public boolean isAlive() {
        return process != null && process.isAlive();
    }

    /** Returns the server's process first, then its descendants. */
    public List<ProcessHandle> processes() {
        return Stream.concat(Stream.of(process.toHandle()), process.descendants())
                .toList();
    }

    /** Sends STOP or CONT to the server and its descendants, including those that it forks meanwhile. */
    public void signal(String name) {
        Set<Long> signalled = new HashSet<>();
        for (boolean more = isAlive(); more; ) {
            more = false;
            for (ProcessHandle each : processes()) {
                if (signalled.add(each.pid())) {
                    more = true;
                    Faults.signal(name, each.pid());
                }
            }
        }
    }

    /** Requests an orderly shutdown with this signal, and fails if it takes more than three minutes. */
    public void stop(String signal) {
        if (isAlive()) {
            signal("CONT");
            Faults.signal(signal, pid());
            await(() -> false);
        }
    }

    /** Kills the server and its descendants, as a crash would. Files stay. */
    public void kill() {
        if (!isAlive()) {
            return;
        }
        if (process.children().findAny().isPresent()) {
            // A child forked after the listing would survive, and PostgreSQL would then refuse to start.
            Faults.signal("STOP", pid());
        }
        List<ProcessHandle> all = processes();
        all.forEach(ProcessHandle::destroyForcibly);
        Deadline deadline = Deadline.after(Duration.ofMinutes(1));
        while (isAlive() || all.stream().anyMatch(ServerProcess::isRunning)) {
            if (deadline.isOver()) {
                throw new AssertionError("still running after SIGKILL: " + all);
            }
            deadline.pauseUninterruptibly(TimeUnit.MILLISECONDS.toNanos(1));
        }
    }

    /** A killed orphan stays a zombie until init reaps it. */
    private static boolean isRunning(ProcessHandle process) {
        try {
            return process.isAlive()
                    && !Files.readString(Path.of("/proc/" + process.pid() + "/stat"))
                            .contains(") Z ");
        } catch (IOException e) {
            return process.isAlive();
        }
    }

    /** Deletes a folder and its contents, if it exists. */
    public static void delete(Path folder) {
        if (!Files.exists(folder)) {
            return;
        }
        try (Stream<Path> files = Files.walk(folder)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public synchronized void close() {
        try {
            if (!closeSignal.equals("KILL")) {
                stop(closeSignal);
            }
        } finally {
            kill();
            delete(folder);
        }
        try {
            Runtime.getRuntime().removeShutdownHook(atExit);
        } catch (IllegalStateException e) {
            // The JVM is exiting.
        }
    }
}
