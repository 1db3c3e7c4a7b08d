package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.jdbc.JdbcFence;
import dev.mortise.lock.jdbc.PostgresServer;
import java.io.IOException;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.Statement;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.AfterParameterizedClassInvocation;
import org.junit.jupiter.params.BeforeParameterizedClassInvocation;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.FieldSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * A WebFlux application in Java and Kotlin, with R2DBC on PostgreSQL. It runs on the latest release of Boot, there also
 * as an AOT build, and on the first release of Boot 4. Its sources, with most cases, are in {@code resources/reactive}.
 */
@Thorough
@ParameterizedClass(name = "{0}")
@FieldSource("LINES")
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class ReactiveBootLinesTest {
    /** {@code propagation} is the value of {@code spring.reactor.context-propagation}. */
    record Line(String boot, boolean isAot, String propagation) {}

    static final List<Line> LINES = List.of(
            new Line(OutsideBuild.BOOT, false, "limited"),
            new Line(OutsideBuild.BOOT, true, "auto"),
            new Line(System.getProperty("mortise.oldest-boot-version"), false, "auto"));

    private static final List<String> KINDS = List.of("mono", "suspend");
    private static final Duration PATIENCE = Duration.ofSeconds(20);

    /** By the release of Boot. A jar uses its AOT classes only on request. */
    private static final Map<String, Path> jars = new HashMap<>();

    @TempDir
    private static Path folder;

    private static PostgresServer postgres;
    private static RunningJar application;

    @Parameter
    private Line line;

    private static Path build(String boot) throws Exception {
        Map<String, String> files = OutsideBuild.sources("reactive");
        files.put("kotlin/Async.kt", sample("async", "guides/async.md", "fun <T>"));
        files.put(
                "kotlin/Checkout.kt",
                sample(
                        "checkout",
                        "spring/reactive.md",
                        "class Checkout",
                        "java.time.Duration",
                        "kotlinx.coroutines.*",
                        "org.springframework.stereotype.Service"));
        files.put(
                "kotlin/Reactive.kt",
                sample(
                        "reactive",
                        "spring/reactive.md",
                        "fun <T>",
                        "kotlinx.coroutines.future.*",
                        "kotlinx.coroutines.reactor.ReactorContext",
                        "kotlinx.coroutines.supervisorScope",
                        "org.springframework.transaction.reactive.TransactionContext"));
        return new OutsideBuild(Files.createTempDirectory(folder, "build"))
                .reactiveJar(
                        boot,
                        files,
                        List.of(
                                "org.springframework.boot:spring-boot-starter-data-r2dbc",
                                "org.springframework.boot:spring-boot-starter-cache",
                                "org.springframework:spring-jdbc",
                                "org.postgresql:r2dbc-postgresql",
                                "io.micrometer:context-propagation",
                                "org.assertj:assertj-core",
                                "org.awaitility:awaitility"));
    }

    /** The page's block of Kotlin that contains the text, as a file. */
    private static String sample(String name, String page, String text, String... imports) throws IOException {
        StringBuilder file = new StringBuilder("package org.example." + name + "\nimport dev.mortise.lock.*\n");
        Stream.of(imports).forEach(each -> file.append("import ").append(each).append('\n'));
        return file
                + Pattern.compile("```kotlin\n(.*?)```", Pattern.DOTALL)
                        .matcher(Files.readString(
                                PrivateMaven.ROOT.resolve("docs").resolve(page)))
                        .results()
                        .map(block -> block.group(1))
                        .filter(code -> code.contains(text))
                        .findFirst()
                        .orElseThrow();
    }

    @BeforeParameterizedClassInvocation
    @Timeout(600)
    static void start(Line line) throws Exception {
        postgres = new PostgresServer();
        application = new RunningJar("-Dspring.aot.enabled=" + line.isAot());
        if (!jars.containsKey(line.boot())) {
            jars.put(line.boot(), build(line.boot()));
        }
        postgres.sql(
                "CREATE TABLE entry (name text)",
                "CREATE TABLE orders (id text PRIMARY KEY, seat text, reservation text, state text)",
                "CREATE TABLE account (id text PRIMARY KEY, balance bigint NOT NULL)",
                "INSERT INTO account VALUES ('mono', 0), ('suspend', 0), ('client', 0)");
        application.start(
                jars.get(line.boot()),
                "--spring.r2dbc.url=" + postgres.url().replace("jdbc:", "r2dbc:"),
                "--spring.r2dbc.username=test",
                "--spring.reactor.context-propagation=" + line.propagation(),
                "--mortise.uri=" + postgres.url() + "?user=test",
                "--mortise.options.lease=5s");
    }

    @AfterParameterizedClassInvocation
    static void stop() {
        try (PostgresServer _ = postgres;
                RunningJar jar = application) {
            assertThat(jar.log()).doesNotContain("NoSuchMethodError", "NoClassDefFoundError", "onErrorDropped");
        }
    }

    private static String get(String path) {
        return application.send(path).join();
    }

    @Test
    void itRunsAsItWasBuilt() {
        // The port opens before Boot logs that.
        await().untilAsserted(() -> assertThat(application.log()).contains("(v" + line.boot() + ")", "Netty started"));
        assertThat(application.log().contains("AOT-processed")).isEqualTo(line.isAot());
    }

    @TestFactory
    Stream<DynamicTest> cases() {
        List<String> paths = get("/cases").lines().toList();
        assertThat(paths).anyMatch(path -> path.startsWith("kotlin/"));
        return paths.stream()
                .map(path -> dynamicTest(
                        path,
                        () -> assertThat(get("/cases/" + path))
                                .as("%s on %s", path, line)
                                .isEqualTo("passed")));
    }

    /** Boot's default pool has ten connections. */
    @ParameterizedTest
    @ValueSource(strings = {"mono", "suspend", "client"})
    void simultaneousDepositsAddUp(String kind) {
        List<CompletableFuture<String>> responses = Stream.generate(
                        () -> application.send("/deposit/" + kind + "/" + kind))
                .limit(200)
                .toList();

        assertThat(responses.stream().map(CompletableFuture::join))
                .containsExactlyInAnyOrderElementsOf(
                        IntStream.rangeClosed(1, 200).mapToObj(String::valueOf).toList());
        assertThat(postgres.text("SELECT balance FROM account WHERE id = '" + kind + "'"))
                .isEqualTo("200");
    }

    @ParameterizedTest
    @ValueSource(strings = {"mono?tenant=", "suspend?tenant=", "blocking?own="})
    void automaticPropagationCarriesATenantIntoTheKeyAndTheMethod(String path) {
        List<String> tenants = IntStream.range(0, 40).mapToObj(i -> "t" + i % 4).toList();
        List<CompletableFuture<String>> responses = tenants.stream()
                .map(tenant -> application.send("/tenant/" + path + tenant))
                .toList();

        for (int i = 0; i < tenants.size(); i++) {
            if (line.propagation().equals("auto")) {
                assertThat(responses.get(i).join()).isEqualTo("tenant:%1$s %1$s %1$s".formatted(tenants.get(i)));
            } else {
                assertThat(responses.get(i).join()).endsWith(" none none");
            }
        }
        assertThat(get("/tenant/mono")).isEqualTo("tenant:none none none");
    }

    private static String stateOf(String order) {
        return postgres.text("SELECT state FROM orders WHERE id = '" + order + "'");
    }

    @ParameterizedTest
    @FieldSource("KINDS")
    void aSeatIsReservedInOneRequestAndSoldInAnother(String kind) {
        String reserve = "/reserve/" + kind + "/" + kind + "-A1/";
        String order = kind + "-first";
        get("/gates/open/" + order);

        assertThat(get(reserve + order)).isEqualTo("true");
        assertThat(get(reserve + kind + "-second")).isEqualTo("false");
        assertThat(get("/sell/" + kind + "/" + order)).isEqualTo("DONE");

        assertThat(stateOf(order)).isEqualTo("paid");
        assertThat(get("/sell/" + kind + "/" + order)).isEqualTo("ENDED");
        assertThat(get(reserve + kind + "-third")).isEqualTo("false");
    }

    @ParameterizedTest
    @FieldSource("KINDS")
    void aFailedSaleLeavesItsReservation(String kind) {
        String reserve = "/reserve/" + kind + "/" + kind + "-A2/";
        String order = kind + "-declined";
        assertThat(get(reserve + order)).isEqualTo("true");

        assertThat(get("/sell/" + kind + "/" + order)).isEqualTo("declined");

        assertThat(get(reserve + kind + "-next")).isEqualTo("false");
    }

    @ParameterizedTest
    @FieldSource("KINDS")
    void aSaleEndsAlthoughItsCustomerHangsUpAfterTheCharge(String kind) throws IOException {
        String sell = "/sell/" + kind + "/";
        String order = kind + "-impatient";
        assertThat(get("/reserve/" + kind + "/" + kind + "-A3/" + order)).isEqualTo("true");

        try (Socket _ = application.begin(sell + order)) {
            get("/gates/await/" + order);
            assertThat(stateOf(order)).isEqualTo("charged");
        }

        await().atMost(PATIENCE).until(() -> stateOf(order).equals("paid"));
        await().atMost(PATIENCE).until(() -> get(sell + order).equals("ENDED"));
    }

    /** This process is the next holder, which blocks, and deposits 10. */
    private static long deposit(LockClient locks, String id) throws Exception {
        return locks.lock("work:" + id).call(lease -> {
            try (Connection database = DriverManager.getConnection(postgres.url() + "?user=test");
                    Statement statement = database.createStatement()) {
                database.setAutoCommit(false);
                new JdbcFence().check(database, lease.name(), lease.token());
                long sum = balanceOf(id) + 10;
                statement.execute("UPDATE account SET balance = " + sum + " WHERE id = '" + id + "'");
                database.commit();
                return sum;
            }
        });
    }

    private static long balanceOf(String id) {
        return Long.parseLong(postgres.text("SELECT balance FROM account WHERE id = '" + id + "'"));
    }

    /** The pause comes between a deposit's read and its write, or for {@code committing} after the last check of its lease. */
    @Test
    @Timeout(120)
    void aPausedProcessErasesNoDepositOfTheNextHolder() {
        Map<String, CompletableFuture<String>> paused = new HashMap<>();
        for (String kind : KINDS) {
            for (String id : List.of(kind + "-callee", kind + "-fenced", kind + "-committing")) {
                postgres.sql("INSERT INTO account VALUES ('" + id + "', 0)");
                paused.put(id, application.send("/gated/" + id));
                get("/gates/await/" + id);
            }
        }
        try (LockClient locks = LockClient.connect(postgres.url() + "?user=test");
                ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            application.signal("STOP");
            try {
                paused.keySet().forEach(id -> {
                    var _ = threads.submit(() -> deposit(locks, id));
                });
                await().until(() -> KINDS.stream().allMatch(kind -> balanceOf(kind + "-callee") == 10));
                // The other four wait at the fence.
                await().until(() -> postgres.text(
                                "SELECT count(*) FROM pg_locks WHERE locktype = 'transactionid' AND NOT granted")
                        .equals("4"));
            } finally {
                application.signal("CONT");
                paused.keySet().forEach(id -> get("/gates/open/" + id));
            }
        }

        paused.forEach((id, response) -> {
            boolean hasCommitted = id.endsWith("committing");
            assertThat(response.join()).as(id).isEqualTo(hasCommitted ? "1" : "LeaseLostException");
            assertThat(balanceOf(id)).as(id).isEqualTo(hasCommitted ? 11 : 10);
        });
    }

    @Test
    @Order(Integer.MAX_VALUE)
    void aShutdownWaitsForRunningWork() {
        KINDS.forEach(kind -> assertThat(get("/late/" + kind)).isEqualTo("begun"));

        application.stop();

        assertThat(postgres.text("SELECT count(*) FROM entry WHERE name LIKE 'late-%'"))
                .isEqualTo("2");
    }
}
