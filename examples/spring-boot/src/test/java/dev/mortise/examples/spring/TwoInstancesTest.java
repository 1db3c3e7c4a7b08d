package dev.mortise.examples.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Ports;
import dev.mortise.lock.RealTime;
import dev.mortise.lock.jdbc.PostgresServer;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

@RealTime
class TwoInstancesTest {
    private static final int INCREMENTS = 400;
    private static final int INTERVAL_SECONDS = 2;

    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    private static int start(ServerProcess instance, PostgresServer postgres) {
        int port = Ports.free();
        instance.start(
                attempt -> ServerProcess.java(List.of(
                        "-Djava.io.tmpdir=" + instance.folder(),
                        ExampleApplication.class.getName(),
                        "--server.address=127.0.0.1",
                        "--server.port=" + port,
                        "--spring.datasource.url=" + postgres.url(),
                        "--spring.datasource.username=test",
                        "--example.report-interval=" + INTERVAL_SECONDS + "s")),
                ServerProcess.listensOn(port));
        return port;
    }

    private CompletableFuture<String> increment(int port) {
        HttpRequest request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + "/counters/a"))
                .POST(HttpRequest.BodyPublishers.noBody())
                .build();
        return http.sendAsync(request, HttpResponse.BodyHandlers.ofString()).thenApply(HttpResponse::body);
    }

    @Test
    void noIncrementIsLostAndTheJobRunsOncePerInterval() {
        try (PostgresServer postgres = new PostgresServer();
                ServerProcess first = new ServerProcess();
                ServerProcess second = new ServerProcess()) {
            int[] ports = {start(first, postgres), start(second, postgres)};
            String since = postgres.text("SELECT clock_timestamp()");

            List<CompletableFuture<String>> responses = IntStream.range(0, INCREMENTS)
                    .mapToObj(i -> increment(ports[i % 2]))
                    .toList();
            assertThat(responses.stream().map(CompletableFuture::join))
                    .containsExactlyInAnyOrderElementsOf(IntStream.rangeClosed(1, INCREMENTS)
                            .mapToObj(String::valueOf)
                            .toList());
            assertThat(postgres.text("SELECT amount FROM counter")).isEqualTo(String.valueOf(INCREMENTS));

            String runs = "FROM report WHERE written > '" + since + "'";
            await().atMost(Duration.ofMinutes(1))
                    .until(() -> Integer.parseInt(postgres.text("SELECT count(*) " + runs)) >= 4);
            // A row is written some time after its mark, so single gaps vary. The first row may belong to an earlier
            // mark.
            String most = "2 + extract(epoch FROM clock_timestamp() - '" + since + "') / " + INTERVAL_SECONDS;
            assertThat(postgres.text("SELECT (count(*) <= " + most + ")::text " + runs))
                    .isEqualTo("true");
        }
    }
}
