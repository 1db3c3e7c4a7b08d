package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.jar.JarFile;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** A checkout with Git's Windows defaults, on a path without {@code flock}, {@code setsid} or {@code stat}. */
@Thorough
class PortableBuildTest extends CommandTest {
    private static final String PROGRAMS =
            "java javac jar mvn sh basename cat chmod cksum cp cut date dirname expr find"
                    + " grep head id locale ls mkdir mv paste readlink rm sed sort tr uname";

    @Test
    void buildsOnceAndRunsEverythingButRun() throws Exception {
        Files.createDirectory(folder.resolve("bin"));
        output(shell("for each in " + PROGRAMS + "; do ln -s \"$(command -v $each || echo $each)\" bin/$each; done;"
                + " git -C \"$0\" -c core.autocrlf=true checkout-index -a --prefix=\"$PWD/my clone/\""));
        Path target = folder.resolve("my clone/extras/lock-cli/target");
        Files.createFile(
                Files.createDirectories(target.resolve("quick/mortise/lib")).resolve("of-an-earlier-build.jar"));

        Mortise first = portable("./mortise stores");
        Mortise second = portable("examples/run auction");
        assertThat(output(first)).contains("redis");
        assertThat(output(second)).contains("token");
        assertThat(first.err() + second.err()).containsOnlyOnce("building (").containsOnlyOnce("waiting for another");
        Path builds = target.resolve("mortise");
        assertOneJarForEachLibrary(
                builds.resolve(Files.readString(builds.resolve("current")).strip()));

        assertThat(output(portable("./mortise tck \"$MORTISE_STORE\" --replay 'acquire 0 a; release 0 a'")))
                .contains("0 broken");
        assertThat(output(portable("./mortise status a"))).contains("is free");
        Mortise run = portable("./mortise run a -- sh -c 'echo ran'");
        assertThat(run.exit()).isNotZero();
        assertThat(run.out()).isEmpty();
        assertThat(run.err()).contains("needs the programs setsid");

        assertThatEachChangeStartsABuild();
    }

    /** The jars are named without group and version, so a second {@code jackson-core} would overwrite the first. */
    private static void assertOneJarForEachLibrary(Path build) throws IOException {
        try (JarFile main = new JarFile(build.resolve("lock-cli.jar").toFile());
                Stream<Path> files = Files.list(build)) {
            String[] libraries = main.getManifest()
                    .getMainAttributes()
                    .getValue("Class-Path")
                    .split(" ", -1);
            assertThat(libraries).contains("jackson-core.jar").doesNotHaveDuplicates();
            assertThat(files.map(file -> file.getFileName().toString()))
                    .filteredOn(name -> name.endsWith(".jar") && !name.equals("lock-cli.jar"))
                    .containsExactlyInAnyOrder(libraries);
        }
    }

    /** Maven is replaced by a program that fails, so that no build takes time. */
    private void assertThatEachChangeStartsABuild() throws Exception {
        output(shell("rm bin/mvn; printf '#!/bin/sh\\nexit 1\\n' >bin/mvn; chmod +x bin/mvn"));
        for (String module : List.of("lock-api", "extras/lock-cli", "extras/lock-mongodb")) {
            for (String source : List.of("pom.xml", "src/main/java")) {
                Path changed = folder.resolve("my clone").resolve(module).resolve(source);
                FileTime before = Files.getLastModifiedTime(changed);
                Files.setLastModifiedTime(changed, FileTime.from(Instant.now()));
                Mortise run = portable("./mortise --version");
                assertThat(run.exit()).as(changed.toString()).isEqualTo(70);
                assertThat(run.err()).contains("the sources have changed");
                Files.setLastModifiedTime(changed, before);
            }
        }
        assertThat(output(portable("./mortise --version"))).startsWith("mortise ");
    }

    private Mortise portable(String command) throws IOException {
        return shell("export PATH=\"$PWD/bin\" MORTISE_STORE=\"jdbc:sqlite:$PWD/locks.db\"; cd 'my clone'; " + command);
    }

    private Mortise shell(String script) throws IOException {
        ProcessBuilder builder = processes.track(new ProcessBuilder(
                "sh", "-ec", script, Path.of("../..").toAbsolutePath().toString()));
        builder.directory(folder.toFile()).environment().put("JAVA_HOME", System.getProperty("java.home"));
        return Mortise.start(folder, builder);
    }

    private static String output(Mortise run) throws Exception {
        assertThat(run.process.waitFor(8, TimeUnit.MINUTES)).as(run::err).isTrue();
        assertThat(run.exit()).as(run.err() + run.out()).isZero();
        return run.out();
    }
}
