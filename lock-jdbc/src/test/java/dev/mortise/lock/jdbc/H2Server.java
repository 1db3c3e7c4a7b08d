package dev.mortise.lock.jdbc;

import dev.mortise.lock.Ports;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.h2.tools.Server;

/** An H2 server in a process of its own. */
public final class H2Server implements DatabaseServer {

    private final ServerProcess process = new ServerProcess();
    private final Path folder = process.folder();
    private final Map<String, String> environment;
    private final int port;

    /** Starts the server with these additional environment variables. */
    public H2Server(Map<String, String> environment) {
        this.environment = environment;
        port = Ports.free();

        start();
    }

    @Override
    public void start() {
        ProcessBuilder command = ServerProcess.java(List.of(
                Server.class.getName(),
                "-tcp",
                "-tcpPort",
                String.valueOf(port),
                "-ifNotExists",
                "-baseDir",
                folder.toString()));
        command.environment().putAll(environment);
        process.start(attempt -> command, ServerProcess.listensOn(port));
    }

    @Override
    public int port() {
        return port;
    }

    @Override
    public void signal(String name) {
        process.signal(name);
    }

    @Override
    public void kill() {
        process.kill();
    }

    void stop() {
        process.stop("TERM");
    }

    @Override
    public void close() {
        process.close();
    }
}
