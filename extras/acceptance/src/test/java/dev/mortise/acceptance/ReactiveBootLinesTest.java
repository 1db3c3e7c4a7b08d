package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.jdbc.PostgresServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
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
    record Line(String boot, boolean isAot) {}

    static final List<Line> LINES = List.of(
            new Line(OutsideBuild.BOOT, false),
            new Line(OutsideBuild.BOOT, true),
            new Line(System.getProperty("mortise.oldest-boot-version"), false));

    private static final Path SOURCES = Path.of("src/test/resources/reactive");
    private static final List<String> KINDS = List.of("mono", "suspend");

    /** By the release of Boot. A jar uses its AOT classes only on request. */
    private static final Map<String, Path> jars = new HashMap<>();

    @TempDir
    private static Path folder;

    private static PostgresServer postgres;
    private static RunningJar application;

    @Parameter
    private Line line;

    private static Path build(String boot) throws Exception {
        Map<String, String> files = new HashMap<>();
        try (Stream<Path> all = Files.walk(SOURCES)) {
            for (Path file : all.filter(Files::isRegularFile).toList()) {
                files.put(SOURCES.relativize(file).toString(), Files.readString(file));
            }
        }
        files.put("kotlin/Async.kt", sample("async", "guides/async.md"));
        files.put(
                "kotlin/Reactive.kt",
                sample(
                        "reactive",
                        "spring/reactive.md",
                        "kotlinx.coroutines.future.*",
                        "kotlinx.coroutines.reactor.ReactorContext",
                        "kotlinx.coroutines.supervisorScope",
                        "org.springframework.transaction.reactive.TransactionContext"));
        return new OutsideBuild(Files.createTempDirectory(folder, "build"))
                .fatJar(
                        boot,
                        files,
                        List.of(
                                "org.springframework.boot:spring-boot-starter-data-r2dbc",
                                "org.springframework.boot:spring-boot-starter-cache",
                                "org.springframework:spring-jdbc",
                                "org.postgresql:r2dbc-postgresql",
                                "org.jetbrains.kotlin:kotlin-reflect",
                                "org.jetbrains.kotlinx:kotlinx-coroutines-reactor",
                                "org.assertj:assertj-core",
                                "org.awaitility:awaitility"),
                        "-Dweb=webflux",
                        "-Dkotlin.compiler.daemon=false",
                        "-Dkotlin.version=" + System.getProperty("mortise.kotlin-version"),
                        boot.equals(OutsideBuild.BOOT) ? "-Pkotlin,aot" : "-Pkotlin");
    }

    /** The page's block of Kotlin, as a file. */
    private static String sample(String name, String page, String... imports) throws IOException {
        StringBuilder file = new StringBuilder("package org.example." + name + "\nimport dev.mortise.lock.*\n");
        Stream.of(imports).forEach(each -> file.append("import ").append(each).append('\n'));
        return file
                + Files.readString(PrivateMaven.ROOT.resolve("docs").resolve(page))
                        .split("```kotlin\n", 2)[1]
                        .split("```", 2)[0];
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
                "CREATE TABLE account (id text PRIMARY KEY, balance bigint NOT NULL)",
                "INSERT INTO account VALUES ('mono', 0), ('suspend', 0), ('client', 0)");
        application.start(
                jars.get(line.boot()),
                "--spring.r2dbc.url=" + postgres.url().replace("jdbc:", "r2dbc:"),
                "--spring.r2dbc.username=test",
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
        assertThat(application.log()).contains("(v" + line.boot() + ")", "Netty started");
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

    @Test
    @Order(Integer.MAX_VALUE)
    void aShutdownWaitsForRunningWork() {
        KINDS.forEach(kind -> assertThat(get("/late/" + kind)).isEqualTo("begun"));

        application.stop();

        assertThat(postgres.text("SELECT count(*) FROM entry WHERE name LIKE 'late-%'"))
                .isEqualTo("2");
    }
}
