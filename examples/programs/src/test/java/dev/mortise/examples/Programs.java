package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.io.TempDir;

/** Base of the tests that run the examples as processes, on one store and one data folder. */
abstract class Programs {
    static final Duration PATIENCE = Duration.ofSeconds(90);

    static final String ID = "[0-9a-f-]{36}";
    static final String RETRY = "503 try again";

    private static final HttpClient HTTP =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    @TempDir
    Path data;

    private final Deque<AutoCloseable> started = new ArrayDeque<>();

    <T extends AutoCloseable> T own(T resource) {
        started.push(resource);
        return resource;
    }

    @AfterEach
    void stopAll() throws Exception {
        for (AutoCloseable each : started) {
            each.close();
        }
    }

    String sqlite() {
        return "jdbc:sqlite:" + data.resolve("locks.db") + "?lease=4s";
    }

    /** For tests that pause a process, which could otherwise stop while it has SQLite's file lock. */
    String redis() {
        return "redis://127.0.0.1:" + own(new RedisServer()).port() + "?lease=4s";
    }

    ServerProcess start(Class<?> program, String store, String... options) {
        ServerProcess process = own(new ServerProcess());
        List<String> arguments = new ArrayList<>(List.of(
                "-Dorg.sqlite.tmpdir=" + process.folder(),
                program.getName(),
                "--store",
                store,
                "--data",
                data.toString()));
        arguments.addAll(List.of(options));
        process.start(attempt -> ServerProcess.java(arguments), () -> true);
        return process;
    }

    /** Waits for the pattern in the output, and returns its last group. */
    static String awaitOutput(ServerProcess process, String regex) {
        Pattern pattern = Pattern.compile(regex);
        await().atMost(PATIENCE)
                .pollInterval(Duration.ofMillis(10))
                .until(() ->
                        !process.isAlive() || pattern.matcher(process.log()).find());
        Matcher found = pattern.matcher(process.log());
        assertThat(found.find()).as("%s in: %s", regex, process.log()).isTrue();
        return found.group(found.groupCount());
    }

    static void awaitExit(ServerProcess process) {
        await().atMost(PATIENCE)
                .untilAsserted(
                        () -> assertThat(process.isAlive()).as(process.log()).isFalse());
        assertThat(process.log()).doesNotContain("error:", "Exception");
    }

    static String url(ServerProcess server, String name) {
        return awaitOutput(server, name + " listens on (\\S+)\n");
    }

    /** The response's body, preceded by its status unless that is 200. */
    static CompletableFuture<String> send(String method, String url) {
        HttpRequest request = HttpRequest.newBuilder(URI.create(url))
                .method(method, HttpRequest.BodyPublishers.noBody())
                .timeout(PATIENCE)
                .build();
        return HTTP.sendAsync(request, HttpResponse.BodyHandlers.ofString())
                .thenApply(response -> (response.statusCode() == 200 ? "" : response.statusCode() + " ")
                        + response.body().strip());
    }

    static String post(String url) {
        return send("POST", url).join();
    }

    /** Repeats a request for as long as it gets this reply, and returns the first other one. */
    static String postWhile(String reply, String url) {
        return await().atMost(PATIENCE).pollDelay(Duration.ZERO).until(() -> post(url), got -> !got.equals(reply));
    }

    /** Sends the requests simultaneously, then repeats each that got the reply {@code retry}. */
    static List<String> postAtOnce(String retry, String... urls) {
        List<CompletableFuture<String>> sent =
                Stream.of(urls).map(url -> send("POST", url)).toList();
        List<String> replies = new ArrayList<>();
        for (int i = 0; i < urls.length; i++) {
            String reply = sent.get(i).join();
            replies.add(reply.equals(retry) ? postWhile(retry, urls[i]) : reply);
        }
        return replies;
    }

    /** Makes statements such as {@code UPDATE ON orders} fail, until {@link #repairWrites}. */
    void failWrites(String statements) throws IOException, SQLException {
        column("CREATE TRIGGER failure BEFORE " + statements + " BEGIN SELECT RAISE(ABORT, 'disk full'); END");
    }

    void repairWrites() throws IOException, SQLException {
        column("DROP TRIGGER failure");
    }

    List<String> column(String sql) throws IOException, SQLException {
        return new Database(databaseFile(), "unused (x)").execute(List.of(), sql);
    }

    Path databaseFile() throws IOException {
        try (Stream<Path> files = Files.list(data)) {
            return files.filter(f -> f.getFileName().toString().matches("data-\\w+\\.db"))
                    .findFirst()
                    .orElseThrow();
        }
    }
}
