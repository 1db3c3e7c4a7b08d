package dev.mortise.lock.mongodb;

import com.mongodb.client.MongoClient;
import com.mongodb.client.MongoClients;
import dev.mortise.lock.Ports;
import dev.mortise.lock.tck.testing.CondaPrograms;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.nio.file.Files;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.bson.Document;

/** One {@code mongod} on a free loopback port. */
public final class MongoServer implements AutoCloseable {
    final ServerProcess process = new ServerProcess();

    private final int port = Ports.free();
    private final List<String> arguments;
    private volatile MongoClient admin;

    /** Starts a standalone server, unless the arguments name a replica set. */
    public MongoServer(String... arguments) {
        this.arguments = List.of(arguments);
        start();
    }

    /** Starts a replica set with one member. */
    public static MongoServer primary(String... arguments) {
        MongoServer server = new MongoServer(Stream.concat(Stream.of("--replSet", "rs"), Stream.of(arguments))
                .toArray(String[]::new));
        server.command(new Document("replSetInitiate", new Document()));
        server.process.await(server::isPrimary);
        return server;
    }

    void start() {
        String program = CondaPrograms.find("mongodb", "mongod");
        process.start(
                attempt -> {
                    ProcessBuilder builder = new ProcessBuilder(
                            program,
                            "--port=" + port,
                            "--bind_ip=127.0.0.1",
                            "--nounixsocket",
                            "--quiet",
                            "--dbpath="
                                    + Files.createDirectories(process.folder().resolve("data")),
                            "--wiredTigerCacheSizeGB=0.25",
                            "--setParameter=enableTestCommands=1",
                            "--setParameter=diagnosticDataCollectionEnabled=false",
                            "--setParameter=shutdownTimeoutMillisForSignaledShutdown=1000");
                    builder.command().addAll(arguments);
                    return builder;
                },
                ServerProcess.listensOn(port));
        if (admin != null) {
            admin.close();
        }
        admin = MongoClients.create(uri() + "/?directConnection=true");
    }

    public int port() {
        return port;
    }

    public void signal(String name) {
        process.signal(name);
    }

    public long pid() {
        return process.pid();
    }

    /** The address, without a database. */
    public String uri() {
        return "mongodb://127.0.0.1:" + port;
    }

    /** A direct client without a login. */
    public MongoClient admin() {
        return admin;
    }

    public Document command(Document command) {
        return admin.getDatabase("admin").withTimeout(30, TimeUnit.SECONDS).runCommand(command);
    }

    boolean isPrimary() {
        return command(new Document("hello", 1)).getBoolean("isWritablePrimary");
    }

    public String version() {
        return command(new Document("buildInfo", 1)).getString("version");
    }

    @Override
    public void close() {
        admin.close();
        process.close();
    }
}
