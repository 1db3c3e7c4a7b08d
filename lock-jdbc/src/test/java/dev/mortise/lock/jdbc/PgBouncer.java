package dev.mortise.lock.jdbc;

import dev.mortise.lock.Ports;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** A test's own PgBouncer in front of a server, on a free loopback port. It logs every client in as {@code test}. */
final class PgBouncer implements AutoCloseable {

    private final ServerProcess process = new ServerProcess();
    private final Path folder = process.folder();
    private final boolean root = System.getProperty("user.name").equals("root");
    private final int port;

    /** Starts PgBouncer with these lines, which include pool_mode, in its section [pgbouncer]. */
    PgBouncer(PostgresServer server, String... settings) {
        try {
            port = Ports.free();
            List<String> lines = new ArrayList<>();
            lines.add("[databases]");
            lines.add("postgres = host=127.0.0.1 port=" + server.port() + " user=test");
            lines.add("[pgbouncer]");
            lines.add("listen_addr = 127.0.0.1");
            lines.add("listen_port = " + port);
            lines.add("unix_socket_dir =");
            lines.add("auth_type = any");
            lines.addAll(List.of(settings));
            Path ini = Files.write(folder.resolve("pgbouncer.ini"), lines);
            List<String> command = new ArrayList<>();
            if (root) {
                // PgBouncer refuses to run as root.
                Collections.addAll(command, "setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups");
            }
            Collections.addAll(command, program(), ini.toString());
            process.start(attempt -> new ProcessBuilder(command), ServerProcess.listensOn(port));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static String program() {
        for (String each : List.of("/usr/sbin/pgbouncer", "/usr/bin/pgbouncer")) {
            if (Files.isExecutable(Path.of(each))) {
                return each;
            }
        }
        throw new AssertionError("PgBouncer is not installed. Run ./verify --faults, or this line:"
                + " sudo apt-get install -y --no-install-recommends pgbouncer");
    }

    int port() {
        return port;
    }

    @Override
    public void close() {
        process.close();
    }
}
