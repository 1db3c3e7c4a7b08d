package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Builds fat jars under Boot's parent POM, from the POMs and jars of this build. It installs nothing for the user. */
final class OutsideBuild {
    private static final String VERSION = System.getProperty("mortise.version");
    private static final Path ROOT = Path.of("../..").toAbsolutePath().normalize();
    private static final Path SOURCE = Path.of("src/test/java/dev/mortise/acceptance/outside/OutsideApplication.java");

    private final Path folder;
    private final Path repository;

    /** The local repository is a folder of links to the user's, so downloads are shared, with our modules beside them. */
    OutsideBuild(Path folder) throws IOException {
        this.folder = folder;
        repository = Files.createDirectory(folder.resolve("repository"));
        try (Stream<Path> groups = Files.list(Path.of(System.getProperty("mortise.local-repository")))) {
            for (Path group : groups.filter(path -> !path.endsWith("dev")).toList()) {
                Files.createSymbolicLink(repository.resolve(group.getFileName()), group);
            }
        }
        install("mortise", ROOT);
        install("mortise-bom", ROOT.resolve("bom"));
        install("lock-api", ROOT.resolve("lock-api"));
        for (String kind : LiveBackend.KINDS) {
            install("lock-" + kind, ROOT.resolve("lock-" + kind));
        }
        for (String module :
                List.of("lock-micrometer", "lock-shedlock", "lock-spring-integration", "lock-spring-boot-starter")) {
            install(module, ROOT.resolve("integrations").resolve(module));
        }
    }

    private void install(String artifact, Path module) throws IOException {
        Path target = Files.createDirectories(repository.resolve("dev/mortise/" + artifact + "/" + VERSION));
        String file = artifact + "-" + VERSION;
        Files.copy(module.resolve("pom.xml"), target.resolve(file + ".pom"));
        if (artifact.startsWith("lock-")) {
            Files.copy(module.resolve("target/" + file + ".jar"), target.resolve(file + ".jar"));
        }
    }

    synchronized Path fatJar(String boot, String kind) throws Exception {
        Path project = folder.resolve(boot + "-" + kind);
        Files.copy(
                SOURCE,
                Files.createDirectories(project.resolve("src/main/java")).resolve(SOURCE.getFileName()));
        Files.writeString(
                project.resolve("pom.xml"),
                Files.readString(Path.of("src/test/resources/outside-pom.xml"))
                        .replace("BOOT_VERSION", boot)
                        .replace("MORTISE_VERSION", VERSION)
                        .replace("BACKEND", kind));
        Path log = project.resolve("log");
        Process maven = new ProcessBuilder(
                        "mvn", "-B", "-q", "-Dmaven.repo.local=" + repository, "-Dmaven.test.skip", "package")
                .directory(project.toFile())
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        try {
            assertThat(maven.waitFor(8, TimeUnit.MINUTES)).isTrue();
            assertThat(maven.exitValue()).as(Files.readString(log)).isZero();
        } finally {
            maven.destroyForcibly();
        }
        return project.resolve("target/outside-1.jar");
    }
}
