package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.Ports;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.mongodb.MongoServer;
import java.io.IOException;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;

/**
 * The starter beside libraries that cannot be on this module's class path, in applications that Maven resolves from the
 * published POMs. The cases are in {@code resources/libraries}.
 */
@Thorough
class OtherLibrariesTest {
    private static final Path SOURCES = Path.of("src/test/resources/libraries");
    private static final Pattern RESULT = Pattern.compile("(?m)^case (\\w+) (passed|failed)$");
    private static final String STARTER = "org.springframework.boot:spring-boot-starter-";

    @TempDir
    private static Path folder;

    private static OutsideBuild build;

    @BeforeAll
    static void install() throws IOException {
        build = new OutsideBuild(folder);
    }

    @TestFactory
    Stream<DynamicTest> transactionsPoolsCachesAndRetries() throws Exception {
        Path jar = fatJar(
                List.of("java/LibraryCases.java"),
                List.of(
                        STARTER + "data-jpa",
                        STARTER + "data-neo4j",
                        STARTER + "pulsar",
                        STARTER + "kafka",
                        STARTER + "cache",
                        "dev.mortise:lock-redlock",
                        "com.github.ben-manes.caffeine:caffeine",
                        "com.h2database:h2",
                        "org.apache.commons:commons-dbcp2",
                        "org.apache.tomcat:tomcat-jdbc",
                        "org.springframework.data:spring-data-mongodb",
                        "org.mongodb:mongodb-driver-sync",
                        "org.springframework.retry:spring-retry:1.3.4",
                        "org.mockito:mockito-core"));
        try (MongoServer mongo = MongoServer.primary()) {
            return run(jar, "LibraryCases", "-Dmongodb=" + mongo.uri(), "-Dunused-port=" + Ports.free());
        }
    }

    @TestFactory
    Stream<DynamicTest> transactionsInAspectJMode() throws Exception {
        Path jar = fatJar(
                List.of("java/WovenCases.java", "resources/META-INF/aop.xml"),
                List.of(STARTER + "jdbc", "com.h2database:h2", "org.springframework:spring-aspects"));
        Path agent = folder.resolve("weaver.jar");
        try (FileSystem zip = FileSystems.newFileSystem(jar);
                var weavers = Files.newDirectoryStream(zip.getPath("BOOT-INF/lib"), "aspectjweaver-*")) {
            Files.copy(weavers.iterator().next(), agent);
        }
        return run(jar, "WovenCases", "-javaagent:" + agent);
    }

    @TestFactory
    Stream<DynamicTest> aJCacheProviderBesideRedlock() throws Exception {
        Path jar = fatJar(
                List.of("java/JCacheCases.java", "resources/application.conf"),
                List.of(
                        STARTER + "cache",
                        "dev.mortise:lock-redlock",
                        "com.github.ben-manes.caffeine:jcache",
                        "org.awaitility:awaitility"));
        return run(jar, "JCacheCases");
    }

    @TestFactory
    Stream<DynamicTest> keysInKotlin() throws Exception {
        Path jar = fatJar(
                List.of("kotlin/KotlinKeyCases.kt"),
                List.of("org.jetbrains.kotlin:kotlin-reflect"),
                "-Dkotlin.compiler.daemon=false",
                "-Pkotlin");
        return run(jar, "KotlinKeyCases");
    }

    /** {@code paths} are below the application's {@code src/main}. */
    private static Path fatJar(List<String> paths, List<String> libraries, String... mavenOptions) throws Exception {
        Map<String, String> files = new HashMap<>();
        for (String path :
                Stream.concat(Stream.of("java/Cases.java"), paths.stream()).toList()) {
            files.put(path, Files.readString(SOURCES.resolve(Path.of(path).getFileName())));
        }
        List<String> dependencies = new ArrayList<>(libraries);
        dependencies.addAll(List.of("org.springframework.boot:spring-boot-test", "org.assertj:assertj-core"));
        return build.fatJar(OutsideBuild.BOOT, files, dependencies, mavenOptions);
    }

    private static Stream<DynamicTest> run(Path jar, String cases, String... jvmOptions) throws Exception {
        List<String> command = ChildJvm.java(List.of(jvmOptions)).command();
        command.addAll(List.of("-jar", jar.toString(), cases));
        String output = PrivateMaven.exec(folder, command.toArray(String[]::new));
        List<MatchResult> results = RESULT.matcher(output).results().toList();
        assertThat(results).as(output).isNotEmpty();
        return results.stream()
                .map(result -> dynamicTest(
                        result.group(1),
                        () -> assertThat(result.group(2))
                                .as("%s%n%s", result.group(1), output)
                                .isEqualTo("passed")));
    }
}
