package dev.mortise.lock.zookeeper;

import dev.mortise.lock.Ports;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A ZooKeeper server for tests: a JVM with the tests' class path, on free loopback ports and with its data in a
 * temporary folder. It ends with this JVM at the latest. Thread-safe, except for starting and stopping.
 */
public final class ZooKeeperServer implements AutoCloseable {
    /** The default {@code tickTime} in milliseconds. Sessions can then last from 200 ms to 60 s. */
    public static final int TICK = 100;

    private final ServerProcess process = new ServerProcess();
    private final Path folder = process.folder();
    private final List<String> settings;
    private final Map<String, String> environment;
    private final boolean alone;
    private int port;

    /** A folder with the jars of another release, or null. */
    private Path release;

    /**
     * Starts a standalone server.
     *
     * @param settings configuration lines such as {@code tickTime=200}, which override the defaults, and system
     *     properties such as {@code -Dznode.container.checkIntervalMs=100}
     */
    public ZooKeeperServer(String... settings) {
        this(Map.of(), settings);
    }

    /** Starts a standalone server with extra environment variables. */
    ZooKeeperServer(Map<String, String> environment, String... settings) {
        this(true, Ports.free(), List.of(settings), environment);
        start();
    }

    /** Starts a standalone server from the jars in this folder. */
    static ZooKeeperServer ofRelease(Path jars) {
        ZooKeeperServer server = new ZooKeeperServer(true, Ports.free(), List.of(), Map.of());
        server.release = jars;
        server.start();
        return server;
    }

    /** Creates a member of an ensemble without starting it. */
    static ZooKeeperServer member(int number, int port, List<String> settings, Map<String, String> environment) {
        ZooKeeperServer member = new ZooKeeperServer(false, port, settings, environment);
        try {
            Files.createDirectories(member.data());
            Files.writeString(member.data().resolve("myid"), String.valueOf(number));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return member;
    }

    private ZooKeeperServer(boolean alone, int port, List<String> settings, Map<String, String> environment) {
        this.alone = alone;
        this.environment = Map.copyOf(environment);
        this.port = port;
        this.settings = new ArrayList<>(settings);
    }

    /**
     * Starts the server, with its previous data and port if it ran before. A standalone server is ready when this
     * returns; a member of an ensemble may not have joined yet.
     */
    public void start() {
        process.start(this::command, () -> !alone || !role().isEmpty());
    }

    /** Overrides a setting from the next start on. */
    void configure(String setting) {
        settings.add(setting);
    }

    private ProcessBuilder command(int attempt) throws IOException {
        if (alone && attempt > 0) {
            port = Ports.free();
        }
        Map<String, String> lines = new LinkedHashMap<>();
        lines.put("tickTime", String.valueOf(TICK));
        // A member that won an election but has no followers waits this many ticks before it starts a new one.
        lines.put("initLimit", "25");
        lines.put("syncLimit", "20");
        lines.put("maxSessionTimeout", "60000");
        lines.put("maxClientCnxns", "0");
        lines.put("dataDir", data().toString());
        lines.put("admin.enableServer", "false");
        lines.put("4lw.commands.whitelist", "*");
        lines.put("clientPort", String.valueOf(port));
        lines.put("clientPortAddress", "127.0.0.1");
        List<String> properties = new ArrayList<>();
        for (String each : settings) {
            if (each.startsWith("-D")) {
                properties.add(each);
            } else {
                int equals = each.indexOf('=');
                String value = each.substring(equals + 1);
                if (value.isEmpty()) {
                    lines.remove(each.substring(0, equals));
                } else {
                    lines.put(each.substring(0, equals), value);
                }
            }
        }
        Path file = folder.resolve("zoo.cfg");
        Files.write(
                file,
                lines.entrySet().stream()
                        .map(line -> line.getKey() + "=" + line.getValue())
                        .collect(Collectors.toList()));
        List<String> command = new ArrayList<>();
        command.addAll(List.of("-Xshare:auto", "-Xms24m", "-Xmx192m"));
        command.add("-Dorg.slf4j.simpleLogger.defaultLogLevel=info");
        command.add("-Dorg.slf4j.simpleLogger.showDateTime=true");
        command.add("-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS");
        // The default preallocates 64 MB for each log file.
        command.add("-Dzookeeper.preAllocSize=128");
        // Members that lost contact resend their votes within 400 ms, instead of up to a minute.
        command.add("-Dzookeeper.fastleader.maxNotificationInterval=400");
        command.add("-Dzookeeper.leaderConnectDelayDuringRetryMs=50");
        command.addAll(properties);
        command.add("org.apache.zookeeper.server.quorum.QuorumPeerMain");
        command.add(file.toString());
        ProcessBuilder builder = ServerProcess.java(command);
        if (release != null) {
            int classPath = builder.command().indexOf("-cp") + 1;
            builder.command()
                    .set(
                            classPath,
                            release.toAbsolutePath() + "/*" + File.pathSeparator
                                    + builder.command().get(classPath));
        }
        builder.environment().putAll(environment);
        return builder;
    }

    public int port() {
        return port;
    }

    /** Returns the address that clients connect to. */
    public String connectString() {
        return "127.0.0.1:" + port;
    }

    public long pid() {
        return process.pid();
    }

    private Path data() {
        return folder.resolve("data");
    }

    /** The folder with the server's data and log. */
    public Path folder() {
        return folder;
    }

    /** Returns the contents of the server's log. */
    public String log() {
        return process.log();
    }

    /**
     * Returns {@code standalone}, {@code leader} or {@code follower}, or an empty string if the server is not serving.
     */
    public String role() {
        try {
            return ask("srvr")
                    .lines()
                    .filter(line -> line.startsWith("Mode: "))
                    .map(line -> line.substring("Mode: ".length()))
                    .findFirst()
                    .orElse("");
        } catch (UncheckedIOException e) {
            return "";
        }
    }

    /**
     * Returns the response to a four-letter command.
     *
     * @throws UncheckedIOException if the server is down, or does not respond within a second
     */
    public String ask(String word) {
        try (Socket socket = new Socket()) {
            socket.connect(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), 1000);
            socket.setSoTimeout(1000);
            socket.getOutputStream().write(word.getBytes(StandardCharsets.US_ASCII));
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(word, e);
        }
    }

    /** Returns the output of {@code mntr}, without the {@code zk_} before each name. */
    public Map<String, String> metrics() {
        Map<String, String> all = new LinkedHashMap<>();
        ask("mntr").lines().forEach(line -> {
            int tab = line.indexOf('\t');
            if (tab > 0) {
                all.put(line.substring("zk_".length(), tab), line.substring(tab + 1));
            }
        });
        return all;
    }

    /** Returns the server's version, such as 3.9.6. */
    public String version() {
        return metrics().getOrDefault("version", "").replaceAll("-.*", "");
    }

    /** Sends a signal, such as STOP or CONT, to the process. */
    public void signal(String name) {
        process.signal(name);
    }

    /** Kills the process with SIGKILL. Its files remain. */
    public void kill() {
        process.kill();
    }

    /** Stops the process with SIGTERM, as an operator would. */
    public void stop() {
        process.stop("TERM");
    }

    /** Copies the data for {@link #restore}. The copy is consistent if the server is frozen meanwhile. */
    Path copy() {
        Path copy = folder.resolve("copy" + System.nanoTime());
        copy(log(data()), copy);
        return copy;
    }

    /** Replaces the data with a copy. The server must be stopped. */
    void restore(Path copy) {
        loseData();
        copy(copy, log(data()));
    }

    /** Deletes all data. The server must be stopped. */
    void loseData() {
        ServerProcess.delete(log(data()));
    }

    /** The folder with the transactions, snapshots and epochs, but not the member's {@code myid}. */
    private static Path log(Path data) {
        return data.resolve("version-2");
    }

    private static void copy(Path from, Path to) {
        try (Stream<Path> files = Files.list(from)) {
            Files.createDirectories(to);
            for (Path each : files.collect(Collectors.toList())) {
                Files.copy(each, to.resolve(each.getFileName()));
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
