package dev.mortise.lock.bench;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.DefaultSignals;
import dev.mortise.lock.Thorough;
import java.io.BufferedReader;
import java.io.File;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs the command as a user would. */
@Thorough("the benchmark")
final class MainTest {
    private Process start(Path folder, String... words) throws Exception {
        ProcessBuilder java =
                ChildJvm.java(List.of("-Djava.io.tmpdir=" + folder, "-cp", ChildJvm.CLASS_PATH, Main.class.getName()));
        java.command().addAll(List.of(words));
        return DefaultSignals.start(java.redirectErrorStream(true));
    }

    /** A few seconds are too short to level off, so only the calls and the samples are checked. */
    @ParameterizedTest
    @ValueSource(strings = {"redis", "zookeeper", "sqlite"})
    void an_endurance_run(String store, @TempDir Path folder) throws Exception {
        Process process = start(folder, "endurance", store, "--minutes", "0.05", "--rate", "40");
        String out = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        process.waitFor();
        assertThat(out).containsPattern("\\d\\d calls, 0 failed").containsPattern("records \\[\\d+, \\d+, [1-9]");
        assertThat(folder).isEmptyDirectory();
    }

    /** A few seconds give no steady rate, so only the course of the run is checked. */
    @ParameterizedTest
    @ValueSource(strings = {"--quota=10", "--relay=200 --calls=threads", "--quota=10 --calls=peer"})
    void an_overload_run(String options, @TempDir Path folder) throws Exception {
        Process process = start(folder, ("overload redis --seconds 2 " + options).split(" ", -1));
        String out = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        process.waitFor();
        assertThat(out)
                .containsPattern("capacity: [1-9]")
                .contains("at 5 times: ", "normal within", "lost locks: 0 of 48", "overlaps: 0 in");
        assertThat(folder).isEmptyDirectory();
    }

    @Test
    void a_stall(@TempDir Path folder) throws Exception {
        Process process = start(folder, "overload redis --seconds 2 --quota=10 --stall".split(" ", -1));
        String out = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        process.waitFor();
        assertThat(out)
                .containsPattern("logins since the stall began: [1-9]")
                .contains("lost locks: 0 of 48", "overlaps: 0 in");
    }

    /** Ctrl-C in the middle ends the servers and the processes, and removes their folders. */
    @Test
    void interrupted(@TempDir Path folder) throws Exception {
        Process process = start(
                folder,
                "--only",
                "redis",
                "--scenarios",
                "hand-off",
                "--peers",
                "mortise_redis",
                "--seconds",
                "600",
                "--warm-up",
                "0.2",
                "--jvm=-XX:TieredStopAtLevel=1");
        List<ProcessHandle> started;
        try (BufferedReader out =
                new BufferedReader(new InputStreamReader(process.getInputStream(), StandardCharsets.UTF_8))) {
            String line = out.readLine();
            while (line != null && !line.contains("round 1")) {
                line = out.readLine();
            }
            started = process.descendants().toList();
            assertThat(started).hasSize(2);
            new ProcessBuilder("kill", "-s", "INT", String.valueOf(process.pid()))
                    .inheritIO()
                    .start()
                    .waitFor();
            assertThat(process.waitFor(60, TimeUnit.SECONDS)).isTrue();
        } finally {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
        }
        Awaitility.await()
                .atMost(30, TimeUnit.SECONDS)
                .until(() -> started.stream().noneMatch(ProcessHandle::isAlive));
        assertThat(left(folder)).isEmpty();
    }

    @Test
    void aFinishedStoreIsPrintedAndSavedWhileTheNextRuns(@TempDir Path folder) throws Exception {
        Path saved = folder.resolve("run.tsv");
        Process process = start(
                folder,
                "--only=redis,zookeeper",
                "--peers=floor_redis,floor_zookeeper",
                "--scenarios=one-thread",
                "--rounds=1",
                "--seconds=0.1",
                "--warm-up=0.1",
                "--save=" + saved);
        try (BufferedReader out = process.inputReader(StandardCharsets.UTF_8)) {
            List<String> first = out.lines()
                    .takeWhile(line -> !line.contains("ZooKeeper: warming up"))
                    .toList();
            assertThat(first).anyMatch(line -> line.startsWith("Redis took "));
            assertThat(Results.read(saved).row(Scenario.ONE_THREAD, Peer.FLOOR_REDIS).rounds)
                    .hasSize(1);
            assertThat(out.lines().toList()).anyMatch(line -> line.startsWith("ZooKeeper, one-thread, floor: locks/s"));
            assertThat(process.waitFor()).isZero();
            assertThat(left(folder)).containsExactly(saved.toFile());
        } finally {
            process.destroy();
        }
    }

    private static List<File> left(Path folder) throws Exception {
        try (Stream<Path> files = Files.list(folder)) {
            return files.map(Path::toFile)
                    .filter(file -> !file.getName().startsWith("hsperfdata"))
                    .toList();
        }
    }

    /** An invalid argument is reported before any server starts. */
    @Test
    void invalid_arguments() {
        assertThat(Main.run("--only", "nothing")).isEqualTo(2);
        assertThat(Main.run("--scenarios", "x")).isEqualTo(2);
        assertThat(Main.run("--rounds", "0")).isEqualTo(2);
        assertThat(Main.run("--seconds", "-1")).isEqualTo(2);
        assertThat(Main.run("--save", "no/such/folder/run.tsv")).isEqualTo(2);
    }
}
