package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.cli.console.Failure;
import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.jar.Attributes;
import java.util.jar.JarOutputStream;
import java.util.jar.Manifest;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Paths with an accent in cron's locale. A shell creates them, because this JVM may have that locale too. */
@Thorough
class LocaleTest {
    @TempDir
    private Path folder;

    /** Lays out the archive's launcher, with a jar that refers to the tests' class path. */
    @BeforeEach
    void install() throws Exception {
        Path home = Files.createDirectories(folder.resolve("archive/bin")).resolveSibling("lib");
        Files.copy(Path.of("src/archive/bin/mortise"), folder.resolve("archive/bin/mortise"));
        Manifest manifest = new Manifest();
        manifest.getMainAttributes().put(Attributes.Name.MANIFEST_VERSION, "1.0");
        manifest.getMainAttributes().put(Attributes.Name.MAIN_CLASS, Main.class.getName());
        String classes = System.getProperty("surefire.test.class.path", System.getProperty("java.class.path"));
        manifest.getMainAttributes()
                .put(
                        Attributes.Name.CLASS_PATH,
                        Stream.of(classes.split(":"))
                                .map(each -> new File(each).toURI().toString())
                                .collect(Collectors.joining(" ")));
        new JarOutputStream(Files.newOutputStream(Files.createDirectory(home).resolve("lock-cli.jar")), manifest)
                .close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "LC_ALL=POSIX", "LC_ALL=", "LANG=xx_XX.UTF-8"})
    void theLauncherMakesEveryPathWork(String locale) throws Exception {
        Mortise run = shell("""
                cp -R archive "$cafe"; cd "$cafe"
                printf '#!/bin/sh\\nenv | grep -E "^(LC_|LANG)"; echo "$MORTISE_STORE"\\n' > "job-$e"; chmod +x job-*
                export HOME="$cafe" TMPDIR="$cafe" PATH="$PATH:$cafe" %s
                sh "$cafe/archive/bin/mortise" run "$e" -s "jdbc:sqlite:$e.db" -- "job-$e"
                sh archive/bin/mortise run job -- test -f "$cafe/.local/state/mortise/locks.db"
                """.formatted(locale));
        assertThat(run.exit()).as(run.err()).isZero();
        assertThat(run.out())
                .isEqualTo((locale.isEmpty() ? "" : locale + "\n") + "jdbc:sqlite:" + folder.toRealPath()
                        + "/caf\u00e9/\u00e9.db\n");
    }

    @Test
    void theLauncherStartsWithAMegabyteOfArgumentsAndOneAccent() throws Exception {
        Mortise run = shell("sh archive/bin/mortise run job -- sh -c 'echo $#' \"$e\" $(seq -f %060g 20000)");
        assertThat(run.out()).as(run.err()).isEqualTo("20000\n");
    }

    @ParameterizedTest
    @CsvSource({
        "cd \"$cafe\"; mortise status job -s jdbc:sqlite:locks.db",
        "cd \"$cafe\"; mortise list -s jdbc:h2:./locks",
        "export HOME=\"$cafe\"; mortise run job -- true",
        "mortise run job -s \"jdbc:sqlite:$cafe/locks.db\" -- true",
        "mortise run job -s \"jdbc:h2:$PWD/locks\" --password-file \"$cafe/password\" -- true",
        "mortise tck jdbc:sqlite:locks.db --report \"$cafe\""
    })
    void withoutTheLauncherTheErrorNamesTheLocale(String script) throws Exception {
        Mortise run = withoutTheLauncher(script);
        assertThat(run.exit()).as(run.err()).isEqualTo(Failure.USAGE);
        assertThat(run.err()).contains("in this locale", "set LC_ALL");
        assertThat(folder).isDirectoryNotContaining("glob:**/caf*");
    }

    @Test
    void withoutTheLauncherARunThatNeedsNoRelativePathWorks() throws Exception {
        Mortise run = withoutTheLauncher("cd \"$cafe\"; mortise run job -- pwd -P");
        assertThat(run.exit()).as(run.err()).isZero();
        assertThat(run.out()).isEqualTo(folder.toRealPath() + "/caf\u00e9\n");
        assertThat(folder.resolve(".local/state/mortise/locks.db")).exists();
    }

    private Mortise withoutTheLauncher(String script) throws Exception {
        return shell("mortise() { \"$JAVA_HOME/bin/java\" -XX:TieredStopAtLevel=1 -jar "
                + "\"$top/archive/lib/lock-cli.jar\" \"$@\"; }; " + script);
    }

    private Mortise shell(String script) throws Exception {
        String start = """
                set -e; top=$(pwd -P); e=$(printf '\\303\\251'); cafe=$top/caf$e; mkdir "$cafe"
                trap 'rm -r "$cafe"' EXIT; export HOME="$top"
                """;
        try (Processes processes = new Processes()) {
            ProcessBuilder builder = processes.track(new ProcessBuilder("sh", "-c", start + script));
            builder.directory(folder.toFile())
                    .environment()
                    .keySet()
                    .removeIf(name -> name.matches("(LC_|LANG|XDG_|MORTISE_(?!TEST)).*"));
            builder.environment().put("JAVA_HOME", System.getProperty("java.home"));
            Mortise run = Mortise.start(folder, builder);
            run.exit();
            return run;
        }
    }
}
