package dev.mortise.lock.redis;

import dev.mortise.lock.Ports;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A Redis server for tests. It listens on a free loopback port, keeps its data in a temporary folder, and has no
 * persistence unless its settings enable it. It stops when this JVM exits, at the latest. Thread-safe, except for
 * starting and stopping.
 */
public final class RedisServer implements AutoCloseable {
    /** The files that do not count as data: the log and the Cluster configuration. */
    private static final Set<String> KEPT = Set.of("log", "nodes.conf");

    private final ServerProcess process = new ServerProcess();
    private final Path folder = process.folder();
    private final List<String> settings;
    private final Map<String, String> environment = new LinkedHashMap<>();

    /**
     * The lines of a sentinel's configuration file; empty for a server. A sentinel does not start without a writable
     * file.
     */
    private final List<String> file;

    private int port;

    /** The password that {@link #ask} sends; null if the server has none. */
    private String password;

    /**
     * Starts a server.
     *
     * @param settings command-line arguments that override the defaults, one word each, such as {@code "--appendonly",
     *     "yes"}
     */
    public RedisServer(String... settings) {
        this(Map.of(), settings);
    }

    /** Starts a server with additional environment variables. */
    public RedisServer(Map<String, String> environment, String... settings) {
        this(environment, List.of(), settings);
    }

    /**
     * Starts a sentinel.
     *
     * @param file the lines of its configuration file, such as {@code sentinel monitor ...}
     * @param settings command-line arguments, as for a server
     */
    static RedisServer sentinel(List<String> file, String... settings) {
        return new RedisServer(Map.of(), file, settings);
    }

    private RedisServer(Map<String, String> environment, List<String> file, String... settings) {
        this.file = List.copyOf(file);
        this.settings = List.of(settings);
        this.environment.putAll(environment);
        int pass = this.settings.indexOf("--requirepass");
        password = pass < 0 ? null : this.settings.get(pass + 1);
        int fixed = this.settings.indexOf("--port");
        port = fixed < 0 ? 0 : Integer.parseInt(this.settings.get(fixed + 1));

        start();
    }

    /** Starts the server again, on its previous port and with its remaining data. Returns when it responds. */
    public void start() {
        process.start(this::command, this::answers);
    }

    private ProcessBuilder command(int attempt) throws IOException {
        if (port == 0 || (attempt > 6 && !settings.contains("--port"))) {
            port = Ports.free();
        }
        List<String> command = new ArrayList<>(List.of("redis-server"));
        if (!file.isEmpty()) {
            Path config = folder.resolve("sentinel.conf");
            if (!Files.exists(config)) {
                Files.write(config, file);
            }
            Collections.addAll(command, config.toString(), "--sentinel");
        }
        Collections.addAll(command, "--bind", "127.0.0.1", "--save", "", "--appendonly", "no");
        Collections.addAll(command, "--dir", folder.toString(), "--port", String.valueOf(port));
        command.addAll(settings);
        ProcessBuilder builder = new ProcessBuilder(command);
        builder.environment().putAll(environment);
        return builder;
    }

    private boolean answers() {
        try {
            return info("server").get("process_id").equals(String.valueOf(process.pid()))
                    && info("persistence").getOrDefault("loading", "0").equals("0");
        } catch (AssertionError errorReply) {
            return false;
        }
    }

    public int port() {
        return port;
    }

    public long pid() {
        return process.pid();
    }

    /** Returns the folder with the server's data and log. */
    public Path folder() {
        return folder;
    }

    /** Returns the text of the server's log. */
    public String log() {
        return process.log();
    }

    /**
     * Sends one command on a new connection, without using Jedis or Mortise.
     *
     * @return a String, a Long, null, or a list of these
     * @throws AssertionError if the server responds with an error
     */
    public Object ask(String... words) {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            socket.setSoTimeout(60_000);
            InputStream in = new BufferedInputStream(socket.getInputStream());
            if (password != null) {
                send(socket, "AUTH", password);
                read(in);
            }
            send(socket, words);
            return read(in);
        } catch (IOException e) {
            throw new UncheckedIOException(String.join(" ", words), e);
        }
    }

    private static void send(Socket socket, String... words) throws IOException {
        StringBuilder request = new StringBuilder("*" + words.length + "\r\n");
        for (String word : words) {
            request.append('$').append(word.getBytes(StandardCharsets.UTF_8).length);
            request.append("\r\n").append(word).append("\r\n");
        }
        socket.getOutputStream().write(request.toString().getBytes(StandardCharsets.UTF_8));
    }

    private static Object read(InputStream in) throws IOException {
        String line = line(in);
        String rest = line.substring(1);
        return switch (line.charAt(0)) {
            case '+' -> rest;
            case ':' -> Long.valueOf(rest);
            case '$' -> rest.equals("-1") ? null : text(in, Integer.parseInt(rest));
            case '*' -> rest.equals("-1") ? null : list(in, Integer.parseInt(rest));
            default -> throw new AssertionError(line);
        };
    }

    private static String text(InputStream in, int length) throws IOException {
        byte[] bytes = in.readNBytes(length);
        line(in);
        return new String(bytes, StandardCharsets.UTF_8);
    }

    private static List<Object> list(InputStream in, int size) throws IOException {
        List<Object> all = new ArrayList<>();
        for (int i = 0; i < size; i++) {
            all.add(read(in));
        }
        return all;
    }

    private static String line(InputStream in) throws IOException {
        StringBuilder line = new StringBuilder();
        for (int c = in.read(); c != '\n'; c = in.read()) {
            if (c < 0) {
                throw new EOFException();
            }
            line.append((char) c);
        }
        return line.substring(0, line.length() - 1);
    }

    /** Returns the fields of one section of INFO. */
    public Map<String, String> info(String section) {
        Map<String, String> info = new LinkedHashMap<>();
        for (String line : ((String) ask("INFO", section)).split("\r\n", -1)) {
            int colon = line.indexOf(':');
            if (colon > 0) {
                info.put(line.substring(0, colon), line.substring(colon + 1));
            }
        }
        return info;
    }

    /** Returns how often each command has run since {@code CONFIG RESETSTAT}, including calls inside scripts. */
    public Map<String, Long> calls() {
        Map<String, Long> calls = new LinkedHashMap<>();
        info("commandstats")
                .forEach((name, value) -> calls.put(
                        name.substring("cmdstat_".length()),
                        Long.valueOf(value.substring("calls=".length(), value.indexOf(',')))));
        return calls;
    }

    boolean isMaster() {
        return ((List<?>) ask("ROLE")).get(0).equals("master");
    }

    /** Sends a signal, such as STOP or CONT, to the server's process. */
    public void signal(String name) {
        process.signal(name);
    }

    /** Kills the server with SIGKILL. Its files remain. */
    public void kill() {
        process.kill();
    }

    /** Shuts the server down cleanly, and starts it again with its data. */
    public void restart() {
        process.stop("TERM");
        start();
    }

    /**
     * Deletes the data of a stopped server, so that it starts empty. A Cluster node keeps its identity and its slots.
     */
    public void wipe() {
        try (Stream<Path> files = Files.walk(folder)) {
            for (Path each : files.sorted(Comparator.reverseOrder()).collect(Collectors.toList())) {
                if (!each.equals(folder) && !KEPT.contains(each.getFileName().toString())) {
                    Files.delete(each);
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /**
     * Saves the current data and returns a copy of the files. Also works if the server takes no snapshots by itself.
     */
    Path copy() {
        if (!process.await(this::saves)) {
            throw new AssertionError("redis-server has exited: " + log());
        }
        Path copy = folder.resolveSibling(folder.getFileName() + "-copy");
        copy(folder, copy);
        return copy;
    }

    /** Redis refuses SAVE while it takes a snapshot for a replica. */
    private boolean saves() {
        try {
            ask("SAVE");
            return true;
        } catch (AssertionError errorReply) {
            if (String.valueOf(errorReply.getMessage()).contains("already in progress")) {
                return false;
            }
            throw errorReply;
        }
    }

    /** Replaces the data of a stopped server with a {@link #copy}, and deletes the copy. */
    void restore(Path copy) {
        wipe();
        copy(copy, folder);
        ServerProcess.delete(copy);
    }

    private static void copy(Path from, Path to) {
        try (Stream<Path> files = Files.walk(from)) {
            for (Path each : files.sorted().collect(Collectors.toList())) {
                Path there = to.resolve(from.relativize(each));
                if (Files.isDirectory(each)) {
                    Files.createDirectories(there);
                } else if (!KEPT.contains(each.getFileName().toString())) {
                    Files.copy(each, there);
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() {
        process.close();
    }
}
