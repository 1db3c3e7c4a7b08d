package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Ports;
import dev.mortise.lock.Slow;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/** A fat jar with each Boot line's own dependency versions works on each backend. */
@Slow("builds ten applications")
@EnabledIfSystemProperty(
        named = "mortise.thorough",
        matches = "true",
        disabledReason = "builds ten applications; run ./verify --thorough integrations/acceptance")
class BootLinesTest {
    private static final Duration LEASE = Duration.ofSeconds(6);
    private static final Duration PATIENCE = Duration.ofSeconds(90);
    private static final HttpClient HTTP =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    @TempDir
    private static Path folder;

    private static OutsideBuild build;

    private final int port = Ports.free();

    @BeforeAll
    static void prepare() throws IOException {
        build = new OutsideBuild(folder);
    }

    static Stream<Arguments> combinations() {
        return Stream.of(System.getProperty("mortise.boot-versions").split(",", -1))
                .flatMap(boot -> LiveBackend.KINDS.stream().map(kind -> Arguments.of(boot, kind)));
    }

    private CompletableFuture<String> send(String path) {
        HttpRequest request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + path))
                .timeout(PATIENCE)
                .build();
        return HTTP.sendAsync(request, HttpResponse.BodyHandlers.ofString()).thenApply(HttpResponse::body);
    }

    private void awaitResponse(String path, String part) {
        await().atMost(PATIENCE)
                .untilAsserted(() -> assertThat(send(path).join()).contains(part));
    }

    @ParameterizedTest(name = "Boot {0} on {1}")
    @MethodSource("combinations")
    void locksWaitsRenewsTimesOutAndShutsDown(String boot, String kind) throws Exception {
        Path jar = build.fatJar(boot, kind);
        try (LiveBackend backend = LiveBackend.start(kind);
                ServerProcess application = new ServerProcess()) {
            start(application, jar, backend);
            try {
                locksAndWaits(backend);
                assertThat(send("/hold/renewed/" + LEASE.plusSeconds(1).toMillis())
                                .join())
                        .startsWith("token ");
                assertThat(send("/adapters").join()).isEqualTo("skipped");
                assertThat(send("/actuator/metrics/mortise.lock.hold").join()).contains("TOTAL_TIME");
                meetsATimeout(backend);
                shutsDown(application, backend);
                assertThat(application.log())
                        .doesNotContain("NoSuchMethodError", "NoClassDefFoundError", "AbstractMethodError");
            } catch (AssertionError | RuntimeException e) {
                throw new AssertionError(e + "\n" + application.log(), e);
            }
        }
    }

    private void start(ServerProcess application, Path jar, LiveBackend backend) {
        application.start(
                attempt -> new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-XX:TieredStopAtLevel=1",
                        "-XX:+UseSerialGC",
                        "-Djava.io.tmpdir=" + application.folder(),
                        "-jar",
                        jar.toString(),
                        "--server.address=127.0.0.1",
                        "--server.port=" + port,
                        "--management.endpoints.web.exposure.include=health,metrics",
                        "--management.endpoint.health.show-details=always",
                        "--mortise.uri=" + backend.uri(),
                        "--mortise.options.lease=" + LEASE),
                ServerProcess.listensOn(port));
    }

    private void locksAndWaits(LiveBackend backend) throws Exception {
        assertThat(send("/wait/a").join()).startsWith("token ");
        awaitResponse("/actuator/health/mortise", "\"UP\"");
        try (LockClient rival = LockClient.connect(backend.uri())) {
            Lease lease = rival.lock("outside:a").acquire();
            CompletableFuture<String> waiting = send("/wait/a");
            assertThat(send("/hold/a/0").join()).contains("LockBusyException");
            assertThat(waiting).isNotDone();
            lease.close();
            assertThat(Long.parseLong(waiting.join().replace("token ", ""))).isGreaterThan(lease.token());
        }
    }

    private void meetsATimeout(LiveBackend backend) {
        backend.signal("STOP");
        try {
            assertThat(send("/hold/paused/0").join()).contains("LockStoreException");
            assertThat(send("/actuator/health/mortise").join()).contains("\"DOWN\"");
        } finally {
            backend.signal("CONT");
        }
        awaitResponse("/hold/paused/0", "token ");
    }

    private void shutsDown(ServerProcess application, LiveBackend backend) throws Exception {
        try (LockClient rival = LockClient.connect(backend.uri())) {
            CompletableFuture<String> running = send("/hold/last/3000");
            await().atMost(PATIENCE)
                    .until(() ->
                            running.isDone() || rival.holder("outside:last").isPresent());
            application.stop("TERM");
            assertThat(running.join())
                    .as("a request in progress keeps its lock")
                    .startsWith("token ");
            assertThat(rival.lock("outside:last").tryAcquire()).isPresent();
        }
    }
}
