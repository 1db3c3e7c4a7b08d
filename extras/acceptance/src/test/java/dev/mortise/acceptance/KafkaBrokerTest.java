package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.Ports;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Listeners with Spring's default error handling read four records each from a real broker. The third is refused. */
@Thorough
class KafkaBrokerTest {
    private static final String LISTENERS =
            "correct,plain,event,executor,onceFor,batch,secondAttempt,equalKeys,blocksOnMono,returnsMono";
    private static final List<String> STREAMS = List.of("stream", "streamWithDeadLetters", "streamOfEqualKeys");

    private static ServerProcess broker;
    private static RunningJar application;

    @BeforeAll
    @Timeout(600)
    static void start(@TempDir Path folder) throws Exception {
        broker = new ServerProcess();
        application = new RunningJar();
        OutsideBuild build = new OutsideBuild(folder);
        Path server = fatJar(build, "KafkaBroker", "org.springframework.kafka:spring-kafka-test");
        Path listeners = fatJar(
                build,
                "KafkaApplication",
                "org.springframework.boot:spring-boot-starter-kafka",
                "org.springframework.boot:spring-boot-starter-jdbc",
                "com.h2database:h2",
                "org.springframework.cloud:spring-cloud-stream-binder-kafka:"
                        + System.getProperty("mortise.cloud-stream-version"));

        List<String> settings = new ArrayList<>(List.of(
                "--mortise.test-mode=true",
                "--topics=" + LISTENERS + "," + String.join(",", STREAMS),
                "--spring.kafka.bootstrap-servers=" + startBroker(server),
                "--spring.kafka.consumer.auto-offset-reset=earliest",
                "--spring.cloud.function.definition=" + String.join(";", STREAMS),
                "--spring.cloud.stream.kafka.bindings.streamWithDeadLetters-in-0.consumer.enable-dlq=true",
                "--spring.cloud.stream.kafka.bindings.streamOfEqualKeys-in-0.consumer.enable-dlq=true"));
        for (String stream : STREAMS) {
            settings.add("--spring.cloud.stream.bindings.%s-in-0.destination=%1$s".formatted(stream));
            settings.add("--spring.cloud.stream.bindings.%s-in-0.group=%1$s".formatted(stream));
        }
        application.start(listeners, settings.toArray(String[]::new));
    }

    private static Path fatJar(OutsideBuild build, String mainClass, String... dependencies) throws Exception {
        String source = Files.readString(Path.of("src/test/resources", mainClass + ".java"));
        return build.fatJar(OutsideBuild.BOOT, mainClass, source, List.of(dependencies));
    }

    /** Returns the broker's address. */
    private static String startBroker(Path jar) throws Exception {
        int port = Ports.free();
        Path settings = Files.writeString(broker.folder().resolve("server.properties"), """
                process.roles=broker,controller
                node.id=1
                listeners=PLAINTEXT://127.0.0.1:%1$d,CONTROLLER://127.0.0.1:%2$d
                advertised.listeners=PLAINTEXT://127.0.0.1:%1$d,CONTROLLER://127.0.0.1:%2$d
                controller.listener.names=CONTROLLER
                controller.quorum.voters=1@127.0.0.1:%2$d
                log.dirs=%3$s
                offsets.topic.replication.factor=1
                offsets.topic.num.partitions=1
                group.initial.rebalance.delay.ms=0
                """.formatted(
                        port, Ports.free(), broker.folder().resolve("data")));
        broker.start(
                _ -> ChildJvm.java(
                        List.of("-Djava.io.tmpdir=" + broker.folder(), "-jar", jar.toString(), settings.toString())),
                ServerProcess.listensOn(port));
        return "127.0.0.1:" + port;
    }

    @AfterAll
    static void stop() {
        try (ServerProcess _ = broker) {
            application.close();
        }
    }

    private static String get(String path) {
        return application.send(path).join();
    }

    /** A listener has come to its end once it has stopped, or has committed the last record. */
    private static String resultOf(String topic) {
        return await(topic)
                .atMost(Duration.ofSeconds(60))
                .until(() -> get("/result/" + topic), result -> result.matches("stopped.*|.* offset 4,.*"));
    }

    @Test
    void aCorrectListenerBooksEveryRecord() {
        assertThat(resultOf("correct")).isEqualTo("listening at offset 4, booked [1, 2, 3, 4]");
        assertThat(get("/attempts/correct")).isEqualTo("1");
    }

    @ParameterizedTest
    @ValueSource(strings = {"plain", "event", "executor", "onceFor", "stream", "blocksOnMono"})
    void aListenerStopsAtTheRefusedRecord(String listener) {
        assertThat(resultOf(listener)).isEqualTo("stopped at offset 2, booked [1, 2]");
    }

    /** Spring acknowledges a record before it handles the failure. So start-up refuses {@code @Locked} on such a listener. */
    @Test
    void aListenerThatReturnsAMonoCommitsPastTheRefusedRecord() {
        assertThat(resultOf("returnsMono")).matches(".* at offset [34], booked \\[1, 2(, 4)?]");
    }

    @Test
    void aRefusedBatchComesAgainAsAWhole() {
        assertThat(resultOf("batch")).isEqualTo("stopped at offset 0, booked [1, 2]");
    }

    @Test
    void aDeadLetterTopicDoesNotGetTheRefusedRecord() {
        assertThat(resultOf("streamWithDeadLetters")).isEqualTo("stopped at offset 2, booked [1, 2]");
        assertThat(get("/dead-letters/streamWithDeadLetters")).isEqualTo("0");
    }

    @Test
    void aListenerWhoseSecondAttemptSucceedsGoesOn() {
        assertThat(resultOf("secondAttempt")).isEqualTo("listening at offset 4, booked [1, 2, 3, 4]");
        assertThat(get("/attempts/secondAttempt")).isEqualTo("2");
    }

    @Test
    void aRecordThatIsRefusedForItsDataIsSkippedAfterTenAttempts() {
        assertThat(resultOf("equalKeys")).isEqualTo("listening at offset 4, booked [1, 2, 4]");
        assertThat(get("/attempts/equalKeys")).isEqualTo("10");
        assertThat(application.log()).contains("would wait for its own thread");
    }

    @Test
    void aRecordThatIsRefusedForItsDataGoesToTheDeadLetterTopic() {
        assertThat(resultOf("streamOfEqualKeys")).isEqualTo("listening at offset 4, booked [1, 2, 4]");
        await().untilAsserted(
                        () -> assertThat(get("/dead-letters/streamOfEqualKeys")).isEqualTo("1"));
    }
}
