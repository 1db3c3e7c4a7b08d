package dev.mortise.acceptance;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.Ports;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** The process of a fat jar from {@link OutsideBuild}. */
final class RunningJar implements AutoCloseable {
    private static final HttpClient HTTP =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    private final ServerProcess process = new ServerProcess();
    private final int port = Ports.free();
    private final List<String> jvmOptions;

    RunningJar(String... jvmOptions) {
        this.jvmOptions = List.of(jvmOptions);
    }

    void start(Path jar, String... settings) {
        ProcessBuilder command = ChildJvm.java(jvmOptions);
        command.command()
                .addAll(List.of(
                        "-Djava.io.tmpdir=" + process.folder(),
                        "-jar",
                        jar.toString(),
                        "--server.address=127.0.0.1",
                        "--server.port=" + port,
                        "--management.endpoints.web.exposure.include=health,metrics,mortise",
                        "--management.endpoint.health.show-details=always"));
        command.command().addAll(List.of(settings));
        process.start(attempt -> command, ServerProcess.listensOn(port));
    }

    /** Returns the body of the response to a GET, whatever its status. */
    CompletableFuture<String> send(String path) {
        HttpRequest request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + path))
                .timeout(Duration.ofSeconds(90))
                .build();
        return HTTP.sendAsync(request, HttpResponse.BodyHandlers.ofString()).thenApply(HttpResponse::body);
    }

    /** Sends a GET, and does not read the response. Closing the result hangs up. */
    Socket begin(String path) throws IOException {
        Socket socket = new Socket(InetAddress.getLoopbackAddress(), port);
        socket.getOutputStream()
                .write(("GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n").getBytes(StandardCharsets.US_ASCII));
        return socket;
    }

    int port() {
        return port;
    }

    long pid() {
        return process.pid();
    }

    void signal(String name) {
        process.signal(name);
    }

    String log() {
        return process.log();
    }

    /** Shuts the application down gracefully. */
    void stop() {
        process.stop("TERM");
    }

    @Override
    public void close() {
        process.close();
    }
}
