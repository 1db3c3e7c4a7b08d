package dev.mortise.lock.jdbc;

import dev.mortise.lock.Ports;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * A PostgreSQL server of the tests' own: its data in a temporary folder, on a free port of the loopback, with its socket
 * in that folder. Its superuser {@code test} needs no password; everybody else does.
 */
public final class PostgresServer extends ManagedServer {
    private static final Path BINARIES = Path.of("/usr/lib/postgresql");

    /** Nothing but what we do writes to the log of this server, so that writes can be counted. */
    private static final List<String> SETTINGS = List.of(
            "listen_addresses=127.0.0.1",
            "fsync=on",
            "shared_preload_libraries=pg_stat_statements",
            "wal_level=minimal",
            "max_wal_senders=0",
            "autovacuum=off",
            "max_connections=150",
            // Not SCRAM, whose 4,096 rounds for each connection a JVM without C2 computes slowly. (PostgresTlsTest has
            // it.)
            "password_encryption=md5",
            "shared_buffers=16MB",
            "checkpoint_timeout=1h",
            // After a kill: not file by file, which takes a second.
            "recovery_init_sync_method=syncfs");

    private static PostgresServer shared;

    private final Path bin;

    private final Path folder = process.folder();
    private final Path data;
    private final boolean root = System.getProperty("user.name").equals("root");
    private int port;

    /** With these settings over those of the others. */
    private final List<String> settings;

    private final Map<String, String> environment;

    public PostgresServer(String... settings) {
        this(Map.of(), settings);
    }

    /** With these variables in the environment of its processes. */
    PostgresServer(Map<String, String> environment, String... settings) {
        this(environment, 0, settings);
    }

    /**
     * A stand-by of a server that has {@code wal_level=replica} and wal senders, with settings like that one's. By the
     * name {@code standby}.
     *
     * @param primary the port by which it reaches that server, now and later: of a proxy, as a rule
     */
    static PostgresServer standby(int primary, String... settings) {
        return new PostgresServer(Map.of(), primary, settings);
    }

    private PostgresServer(Map<String, String> environment, int primary, String... settings) {
        super(new ServerProcess("INT"));
        this.environment = Map.copyOf(environment);
        this.settings = List.of(settings);
        bin = binaries();
        try {
            data = folder.resolve("data");
            if (root) {
                run("chown", "postgres", folder.toString());
            }
            if (primary != 0) {
                String from = "host=127.0.0.1 port=" + primary + " user=test application_name=standby";
                run(asPostgres("pg_basebackup", "-D", data.toString(), "-d", from, "-R", "-c", "fast", "-N"));
                start();
                return;
            }
            Template.copy(bin.resolve("postgres"), this::init, data);
            Files.writeString(
                    data.resolve("pg_hba.conf"),
                    "host all,replication test 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 md5\n");
            start();
            sql("CREATE EXTENSION pg_stat_statements");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private Path init() throws IOException {
        Path made = Files.createTempDirectory("mpgt");
        if (root) {
            run("chown", "postgres", made.toString());
        }
        String in = made.resolve("data").toString();
        run(asPostgres("initdb", "-D", in, "-U", "test", "-A", "trust", "-E", "UTF8", "--locale=C", "-N"));
        return made;
    }

    /** The one that most tests share; ends with this JVM. */
    static synchronized PostgresServer shared() {
        if (shared == null) {
            shared = new PostgresServer();
        }
        return shared;
    }

    private static Path binaries() {
        if (Files.isDirectory(BINARIES)) {
            try (Stream<Path> versions = Files.list(BINARIES)) {
                List<Path> found = versions.map(version -> version.resolve("bin"))
                        .filter(each -> Files.isExecutable(each.resolve("postgres")))
                        .sorted(Comparator.comparingInt(each ->
                                Integer.parseInt(each.getParent().getFileName().toString())))
                        .collect(Collectors.toList());
                if (!found.isEmpty()) {
                    return found.get(found.size() - 1);
                }
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
        throw new AssertionError("the PostgreSQL server is not installed. Run ./verify, or this line:"
                + " sudo apt-get install -y --no-install-recommends postgresql");
    }

    private List<String> asPostgres(String program, String... arguments) {
        List<String> command = new ArrayList<>();
        if (root) {
            // It refuses to run as root. Not runuser, which would be the process that we then stop and kill.
            Collections.addAll(command, "setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups");
        }
        command.add(bin.resolve(program).toString());
        Collections.addAll(command, arguments);
        return command;
    }

    private void run(String... command) {
        run(List.of(command));
    }

    private void run(List<String> command) {
        try {
            Process done = new ProcessBuilder(command)
                    .directory(folder.toFile())
                    .redirectErrorStream(true)
                    .start();
            String output = new String(done.getInputStream().readAllBytes(), java.nio.charset.StandardCharsets.UTF_8);
            if (done.waitFor() != 0) {
                throw new AssertionError(command + ": " + output);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    @Override
    ProcessBuilder command(int attempt) throws IOException {
        if (port == 0 || attempt > 6) {
            port = Ports.free();
        }
        List<String> command = asPostgres("postgres", "-D", data.toString(), "-p", String.valueOf(port));
        SETTINGS.forEach(setting -> Collections.addAll(command, "-c", setting));
        settings.forEach(setting -> Collections.addAll(command, "-c", setting));
        Collections.addAll(command, "-c", "unix_socket_directories=" + folder);
        ProcessBuilder builder = new ProcessBuilder(command);
        // Lazy binding would repeat in each backend process, a quarter of the cost of a connection.
        builder.environment().put("LD_BIND_NOW", "1");
        builder.environment().putAll(environment);
        return builder;
    }

    @Override
    boolean answers() throws IOException {
        List<String> lines = Files.readAllLines(data.resolve("postmaster.pid"));
        return lines.size() >= 8
                && lines.get(0).equals(String.valueOf(process.pid()))
                && lines.get(7).startsWith("ready")
                && data.toString().equals(text("SHOW data_directory"));
    }

    @Override
    public int port() {
        return port;
    }

    /** Without user and options. */
    public String url() {
        return url("postgres");
    }

    public String url(String database) {
        return "jdbc:postgresql://127.0.0.1:" + port + "/" + database;
    }

    /** The superuser's connection. */
    @Override
    Connection connect() throws SQLException {
        return DriverManager.getConnection(url() + "?user=test");
    }

    /** Of all its processes. */
    public List<Long> pids() {
        return process.processes().stream().map(ProcessHandle::pid).collect(Collectors.toList());
    }

    Path data() {
        return data;
    }

    /** All that it has written to its log. */
    String log() {
        return process.log();
    }

    /** Writes a file into its data folder, as its own. */
    void write(String name, String content) {
        try {
            Path file = Files.writeString(data.resolve(name), content);
            Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
            if (root) {
                run("chown", "postgres", file.toString());
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Makes a primary of a stand-by. */
    void promote() {
        run(asPostgres("pg_ctl", "promote", "-D", data.toString()));
    }

    /** Kills one of its processes; the server then ends all sessions, and recovers by itself. */
    void killBackend(int pid) {
        ProcessHandle backend = process.processes().stream()
                .filter(each -> each.pid() == pid)
                .findFirst()
                .orElseThrow(() -> new AssertionError(pid + " is no process of this server"));
        backend.destroyForcibly();
    }

    /** Ends it in good order, without waiting for those who are connected. */
    void stop() {
        process.stop("INT");
    }
}
