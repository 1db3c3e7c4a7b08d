package dev.mortise.acceptance;

import static dev.mortise.acceptance.PrivateMaven.ROOT;
import static dev.mortise.acceptance.PrivateMaven.VERSION;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Builds fat jars under Boot's parent POM, from the POMs and jars of this build. */
final class OutsideBuild {
    private static final Path SOURCE = Path.of("src/test/java/dev/mortise/acceptance/outside/OutsideApplication.java");

    private final Path folder;
    private final PrivateMaven maven;

    OutsideBuild(Path folder) throws IOException {
        this.folder = folder;
        maven = new PrivateMaven(folder);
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
        Path target = Files.createDirectories(maven.group().resolve(artifact).resolve(VERSION));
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
        maven.run(project, "-Dmaven.test.skip", "package");
        return project.resolve("target/outside-1.jar");
    }
}
