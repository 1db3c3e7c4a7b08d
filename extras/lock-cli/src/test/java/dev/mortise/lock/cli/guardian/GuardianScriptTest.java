package dev.mortise.lock.cli.guardian;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.mortise.lock.DefaultSignals;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.cli.Processes;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the guardian's protocol directly, in dash and bash, the two usual implementations of sh. */
@Execution(ExecutionMode.CONCURRENT)
@ParameterizedClass
@ValueSource(strings = {"dash", "bash"})
@Thorough
class GuardianScriptTest {
    /** The grace period, in hundredths of a second. */
    private static final long GRACE = 60;

    /** The allowance for an overloaded machine. {@code OutliveTest} and {@code AttackTest} test real leases. */
    private static final long NOISE = 50;

    private static final Duration SOON = Duration.ofSeconds(10);

    private final Processes processes = new Processes();
    private final BlockingQueue<String> output = new LinkedBlockingQueue<>();

    @Parameter
    String shell;

    @TempDir
    Path folder;

    private Path temporary;
    private Process guardian;
    private OutputStream in;
    private Process command;
    private String script = Script.read("guardian.sh");
    /** Words that precede each command line, for example to run it as another user. */
    private List<String> prefix = List.of();

    @BeforeEach
    void start() throws Exception {
        String path = program(shell);
        assertThat(path).as("run: apt-get install " + shell).isNotNull();
        Files.createDirectory(folder.resolve("bin"));
        install(Path.of(path), "sh");
        temporary = Files.createDirectory(folder.resolve("tmp"));
        start(guardian(temporary));
    }

    /** Copies in a child process: a concurrent fork of this JVM would inherit the open file, and exec fail with ETXTBSY. */
    private void install(Path program, String name) throws IOException {
        Process copy = new ProcessBuilder(
                        "install",
                        program.toString(),
                        folder.resolve("bin").resolve(name).toString())
                .start();
        assertThat(copy.onExit().join().exitValue()).isZero();
    }

    private void start(Process started) throws Exception {
        guardian = started;
        in = guardian.getOutputStream();
        Thread reader = new Thread(() -> {
            try (BufferedReader lines =
                    new BufferedReader(new InputStreamReader(started.getInputStream(), StandardCharsets.US_ASCII))) {
                lines.lines().forEach(output::add);
            } catch (IOException | java.io.UncheckedIOException e) {
                // The guardian closed its output.
            }
        });
        reader.setDaemon(true);
        reader.start();
        assertThat(output.poll(10, TimeUnit.SECONDS)).isEqualTo("ready");
    }

    @AfterEach
    void endAll() {
        processes.close();
    }

    private static String program(String name) {
        for (String folder : List.of("/bin", "/usr/bin")) {
            if (Files.isExecutable(Path.of(folder, name))) {
                return folder + "/" + name;
            }
        }
        return null;
    }

    private void put(ProcessBuilder builder) {
        List<String> words = new ArrayList<>(prefix);
        words.addAll(builder.command());
        builder.command(words);
        builder.environment().merge("PATH", folder.resolve("bin").toString(), (before, bin) -> bin + ":" + before);
    }

    private Process guardian(Path temporary) throws IOException {
        ProcessBuilder builder = processes.track(new ProcessBuilder(
                        "setsid",
                        "sh",
                        "-c",
                        "eval \"$MORTISE_GUARDIAN\"",
                        "mortise-guardian",
                        "guardian",
                        Long.toString(GRACE))
                .redirectErrorStream(true));
        builder.environment().put("MORTISE_GUARDIAN", script);
        builder.environment().put("TMPDIR", temporary.toString());
        put(builder);
        return DefaultSignals.start(builder);
    }

    private void send(String line) throws IOException {
        in.write((line + "\n").getBytes(StandardCharsets.US_ASCII));
        in.flush();
    }

    private String response() throws InterruptedException {
        return output.poll(10, TimeUnit.SECONDS);
    }

    /** Starts a shell script at the gate. Its {@code $1} is the file {@code out}. */
    private void command(boolean alone, String script) throws IOException {
        List<String> words = new ArrayList<>();
        if (!alone) {
            words.add("setsid");
        }
        words.addAll(List.of(
                "sh",
                "-c",
                Script.read("command.sh"),
                "mortise",
                "/proc/" + guardian.pid() + "/fd/3",
                "plain",
                "sh",
                "-c",
                script,
                "command",
                out().toString()));
        ProcessBuilder builder = processes.track(new ProcessBuilder(words)
                .redirectErrorStream(true)
                .redirectOutput(folder.resolve("noise").toFile()));
        builder.environment().put("ROLE", "command");
        put(builder);
        command = DefaultSignals.start(builder);
    }

    private Path out() {
        return folder.resolve("out");
    }

    private String written() throws IOException {
        return Files.exists(out()) ? Files.readString(out()) : "";
    }

    private void awaitWritten(String text) {
        await().atMost(SOON)
                .pollInterval(Duration.ofMillis(5))
                .until(() -> written().contains(text));
    }

    private void group(String reach) throws IOException {
        send("group " + command.pid() + " " + Machine.stat(command.pid()).born + " " + reach);
    }

    /** Runs a command under a lease of this length, and returns the deadline. */
    private long run(long hundredths, String script) throws IOException {
        command(false, script);
        long end = Machine.uptime() + hundredths;
        send("end " + end);
        group("all");
        awaitWritten("running");
        return end;
    }

    /** Returns the uptime at which the command's last process was gone. */
    private long awaitCommandGone() throws IOException {
        processes.awaitNone(SOON, "ROLE=command");
        return Machine.uptime();
    }

    private static final String STUBBORN =
            "trap '' TERM; (trap '' TERM HUP; echo running >>$1; sleep 100; sleep 100) & "
                    + "sleep 100; sleep 100; wait";

    /** The command does not run before the watchdog has started. */
    @Test
    void nothingRunsBeforeTheGateIsOpened() throws Exception {
        command(false, "echo running >>$1; sleep 100");
        // The command has opened the gate's pipe and waits.
        await().atMost(SOON).until(() -> Files.exists(Path.of("/proc/" + command.pid() + "/fd/4")));
        assertThat(written()).isEmpty();
        send("end " + (Machine.uptime() + 1000));
        assertThat(written()).isEmpty();
        group("all");
        awaitWritten("running");
        // Poll, because a starting program briefly opens files of its own.
        await().atMost(SOON)
                .untilAsserted(() -> assertThat(Path.of("/proc/" + command.pid() + "/fd"))
                        .isDirectoryNotContaining("glob:**/{3,4}"));
    }

    /** If mortise dies before it registers the command, the command never runs, and no process remains. */
    @Test
    void endOfFileBeforeTheCommandIsKnown() throws Exception {
        command(false, "echo running >>$1; sleep 100");
        send("end " + (Machine.uptime() + 1000));
        in.close();
        assertThat(command.waitFor(10, TimeUnit.SECONDS)).isTrue();
        assertThat(guardian.waitFor(10, TimeUnit.SECONDS)).isTrue();
        assertThat(command.exitValue()).isNotZero();
        assertThat(written()).isEmpty();
        processes.awaitNone(SOON);
        assertThat(folder.resolve("noise")).isEmptyFile();
    }

    /** After the guardian is killed, a command at the gate exits without running, and so does a later one. */
    @Test
    void aKilledGuardianOpensNoGate() throws Exception {
        command(false, "echo running >>$1; sleep 100");
        Process first = command;
        await().atMost(SOON).until(() -> Files.exists(Path.of("/proc/" + first.pid() + "/fd/4")));
        guardian.destroyForcibly();
        assertThat(first.waitFor(10, TimeUnit.SECONDS)).isTrue();
        command(false, "echo running >>$1; sleep 100");
        assertThat(command.waitFor(10, TimeUnit.SECONDS)).isTrue();
        assertThat(written()).isEmpty();
        processes.awaitNone(SOON);
    }

    /** TERM is sent at end - grace and KILL at end - grace/3, which also stops grandchildren that ignore TERM. */
    @Test
    void allProcessesAreKilledBeforeTheDeadline() throws Exception {
        long end = run(200, STUBBORN);
        assertThat(response()).isEqualTo("ended");
        assertThat(Machine.uptime()).isGreaterThanOrEqualTo(end - GRACE);
        long gone = awaitCommandGone();
        assertThat(gone).isBetween(end - GRACE / 3, end + NOISE);
        assertThat(command.waitFor()).isEqualTo(128 + 9);
    }

    /** A command that handles TERM has time to exit before KILL. */
    @Test
    void termComesFirst() throws Exception {
        long end = run(200, "trap 'echo term >>$1; exit 3' TERM; echo running >>$1; while :; do sleep 0.01; done");
        assertThat(command.waitFor()).isEqualTo(3);
        assertThat(Machine.uptime()).isBetween(end - GRACE, end - GRACE / 3 + NOISE);
        assertThat(written()).contains("term");
    }

    @Test
    void stoppedCommandReceivesTerm() throws Exception {
        run(
                200,
                "trap 'echo term >>$1; exit 3' TERM; echo running >>$1; kill -s STOP $$; while :; do sleep 0.01; done");
        assertThat(command.waitFor()).isEqualTo(3);
    }

    /** Each renewal moves the deadline, and the latest deadline applies. */
    @Test
    void renewalsMoveTheDeadline() throws Exception {
        long first = run(150, STUBBORN);
        long end = first;
        for (int i = 0; i < 4; i++) {
            end += 50;
            send("end " + end);
        }
        assertThat(response()).isEqualTo("ended");
        assertThat(Machine.uptime()).isGreaterThanOrEqualTo(end - GRACE);
        assertThat(awaitCommandGone()).isBetween(end - GRACE / 3, end + NOISE);
    }

    /** A deadline that waits in the pipe while the guardian is stopped does not move. */
    @Test
    void deadlinesAreAbsolute() throws Exception {
        Processes.signal("STOP", guardian.pid());
        command(false, STUBBORN);
        send("end " + (Machine.uptime() + GRACE + 50));
        group("all");
        long late = Machine.uptime() + 60;
        await().atMost(SOON).until(() -> Machine.uptime() > late);
        Processes.signal("CONT", guardian.pid());
        assertThat(response()).isEqualTo("ended");
        awaitCommandGone();
        assertThat(written()).isEmpty();
    }

    /** A stopped guardian forwards no renewals, so the watchdog stops the command at the previous deadline. */
    @Test
    void aStoppedGuardianEndsTheCommand() throws Exception {
        long end = run(200, STUBBORN);
        Processes.signal("STOP", guardian.pid());
        send("end " + (end + 1000));
        assertThat(awaitCommandGone()).isLessThan(end + NOISE);
    }

    /** If the guardian is killed, the watchdog stops the command at the last deadline that it received. */
    @Test
    void watchdogOutlivesItsGuardian() throws Exception {
        long end = run(200, STUBBORN);
        guardian.destroyForcibly();
        assertThat(awaitCommandGone()).isBetween(end - GRACE / 3, end + NOISE);
        processes.awaitNone(SOON);
    }

    private Processes.Found watch() {
        return processes.alive().stream()
                .filter(process -> process.line().contains("mortise-guardian watch"))
                .findFirst()
                .orElseThrow();
    }

    /** If the watchdog is killed, the guardian stops the command and exits at the next renewal. */
    @Test
    void killedWatchdogIsNoticed() throws Exception {
        long end = run(300, STUBBORN);
        long watch = watch().pid();
        Processes.signal("KILL", watch);
        await().atMost(SOON).until(() -> "ZX".indexOf(Processes.state(watch)) >= 0);
        send("end " + (end + 1000));
        assertThat(guardian.waitFor(10, TimeUnit.SECONDS)).isTrue();
        assertThat(guardian.exitValue()).isNotZero();
        assertThat(awaitCommandGone()).isLessThan(end - GRACE);
    }

    /** The watchdog checks the clock after each sleep, so a killed sleep does not stop the command early. */
    @Test
    void killedSleepDoesNotMoveTheDeadline() throws Exception {
        long end = run(250, STUBBORN);
        for (int i = 0; i < 5; i++) {
            processes.alive().stream()
                    .filter(process -> process.line().matches("sleep [01]\\..*"))
                    .forEach(process -> Processes.signal("KILL", process.pid()));
        }
        assertThat(response()).isEqualTo("ended");
        assertThat(Machine.uptime()).isGreaterThanOrEqualTo(end - GRACE);
        awaitCommandGone();
    }

    /** When mortise dies, TERM is sent at once and KILL after the grace period, long before the deadline. */
    @Test
    void endOfFileEndsTheCommand() throws Exception {
        long end = run(2000, STUBBORN);
        long closed = Machine.uptime();
        in.close();
        assertThat(awaitCommandGone()).isBetween(closed + GRACE, Math.min(closed + GRACE + 500, end - GRACE));
        assertThat(guardian.waitFor(10, TimeUnit.SECONDS)).isTrue();
        processes.awaitNone(SOON);
    }

    /** The guardian exits without waiting for the KILL time if TERM stopped every process. */
    @Test
    void endOfFileIsQuickIfTermSuffices() throws Exception {
        long end = run(2000, "trap 'echo term >>$1; exit 3' TERM; echo running >>$1; while :; do sleep 0.01; done");
        in.close();
        assertThat(command.waitFor()).isEqualTo(3);
        assertThat(guardian.waitFor(10, TimeUnit.SECONDS)).isTrue();
        assertThat(Machine.uptime()).isLessThan(end + NOISE);
        processes.awaitNone(SOON);
    }

    /** If mortise dies shortly before the deadline, KILL does not wait for the full grace period. */
    @Test
    void endOfFileShortlyBeforeTheDeadline() throws Exception {
        long end = run(150, STUBBORN);
        await().atMost(SOON).pollInterval(Duration.ofMillis(5)).until(() -> Machine.uptime() >= end - GRACE - 10);
        in.close();
        assertThat(awaitCommandGone()).isLessThanOrEqualTo(end + NOISE);
    }

    /** Slows down {@code cat}, with which the guardian scans for processes, as an overloaded machine would. */
    private void slowScans() throws IOException {
        Path cat = Files.writeString(folder.resolve("cat"), "#!/bin/sh\n/bin/sleep 4\nexec /bin/cat \"$@\"\n");
        install(cat, "cat");
    }

    @Test
    void slowScansDoNotDelayTheKill() throws Exception {
        slowScans();
        long end = run(200, STUBBORN);
        assertThat(awaitCommandGone()).isLessThan(end + NOISE);
    }

    @Test
    void slowScansDoNotDelayTheKillAfterEndOfFile() throws Exception {
        slowScans();
        long end = run(200, STUBBORN);
        in.close();
        assertThat(awaitCommandGone()).isLessThan(end + NOISE);
    }

    /** Processes that a shell with job control puts into other groups also belong to the command. */
    @Test
    void otherGroupsOfTheSession() throws Exception {
        long end = run(
                200,
                "exec bash -c 'set -m; (trap \"\" TERM; sleep 100; sleep 100) & trap \"\" TERM; echo running >>$1;"
                        + " sleep 100; sleep 100' bash $1");
        send("sweep 0");
        String left = response();
        assertThat(left).startsWith("left ");
        assertThat(left.split(" ", -1)).hasSizeGreaterThanOrEqualTo(4);
        assertThat(response()).isEqualTo("ended");
        assertThat(awaitCommandGone()).isLessThanOrEqualTo(end + NOISE);
    }

    /** {@code sweep} lists and signals the command's remaining processes, and no others. */
    @Test
    void sweep() throws Exception {
        run(2000, "sleep 100 & sleep 101 & echo running >>$1");
        command.waitFor();
        Process unrelated =
                processes.track(new ProcessBuilder("setsid", "sleep", "100")).start();
        send("sweep 0");
        assertThat(response().split(" ", -1)).hasSize(3);
        send("sweep TERM");
        assertThat(response()).startsWith("left");
        await().atMost(SOON).until(() -> {
            send("sweep 0");
            return response().equals("left");
        });
        assertThat(unrelated.isAlive()).isTrue();
        assertThat(output).isEmpty();
    }

    /** {@code done} stops the guardian and the watchdog, but not the command. */
    @Test
    void done() throws Exception {
        run(2000, "echo running >>$1; sleep 100");
        send("done");
        assertThat(guardian.waitFor(10, TimeUnit.SECONDS)).isTrue();
        assertThat(guardian.exitValue()).isZero();
        await().atMost(SOON)
                .until(() -> processes.alive().stream()
                        .noneMatch(process -> process.line().contains("guardian")));
        assertThat(processes.alive()).hasSizeBetween(1, 2).isEqualTo(processes.alive("ROLE=command"));
        assertThat(output).isEmpty();
    }

    @Test
    void doneWithoutCommand() throws Exception {
        send("done");
        assertThat(guardian.waitFor(10, TimeUnit.SECONDS)).isTrue();
        processes.awaitNone(SOON);
    }

    /** Signals reach the command's process group unchanged. */
    @Test
    void signals() throws Exception {
        run(
                2000,
                "trap 'echo int >>$1' INT; trap 'echo hup >>$1' HUP; (trap 'echo child >>$1; exit' INT; echo running >>$1;"
                        + " while :; do sleep 0.01; done); while :; do sleep 0.01; done");
        send("signal INT");
        awaitWritten("int");
        awaitWritten("child");
        send("signal HUP");
        awaitWritten("hup");
    }

    /** A process that has reused the command's pid gets no signal. */
    @Test
    void reusedPidGetsNoSignal() throws Exception {
        Process unrelated =
                processes.track(new ProcessBuilder("setsid", "sleep", "100")).start();
        await().atMost(SOON).until(() -> Machine.stat(unrelated.pid()).session == unrelated.pid());
        send("end " + (Machine.uptime() + GRACE + 50));
        send("group " + unrelated.pid() + " " + (Machine.stat(unrelated.pid()).born - 1) + " all");
        send("sweep KILL");
        assertThat(response()).isEqualTo("left");
        send("signal KILL");
        assertThat(response()).isEqualTo("ended");
        in.close();
        assertThat(guardian.waitFor(10, TimeUnit.SECONDS)).isTrue();
        assertThat(unrelated.isAlive()).isTrue();
    }

    /** The command is stopped in time even if it has exhausted its user's process limit, so that nothing can fork. */
    @Test
    void commandIsKilledAtTheProcessLimit() throws Exception {
        Path setpriv = Path.of("/usr/bin/setpriv");
        assumeTrue("root".equals(System.getProperty("user.name")) && Files.isExecutable(setpriv), "needs another user");
        // Pick an unused user id, because zombies of other tests count toward the limit.
        int user = 60000 + ThreadLocalRandom.current().nextInt(5000);
        List<String> other = List.of(
                setpriv.toString(),
                "--reuid=" + user,
                "--regid=" + user,
                "--clear-groups",
                "bash",
                "-c",
                "ulimit -u 40; exec \"$@\"",
                "x");
        in.close();
        output.clear();
        Files.setPosixFilePermissions(folder, PosixFilePermissions.fromString("rwxrwxrwx"));
        Files.setPosixFilePermissions(temporary, PosixFilePermissions.fromString("rwxrwxrwx"));
        prefix = other;
        start(guardian(temporary));
        command(false, "trap '' TERM; echo running >>$1; sleep 1; while :; do (trap '' TERM; exec sleep 50) & done");
        long end = Machine.uptime() + 600;
        send("end " + end);
        group("all");
        awaitWritten("running");
        await().atMost(SOON).until(() -> processes.alive("ROLE=command").size() > 25);
        assertThat(awaitCommandGone()).isLessThanOrEqualTo(end + NOISE);
    }

    /** With {@code alone}, only the command's own process is stopped, whatever its group. */
    @Test
    void alone() throws Exception {
        command(true, "trap '' TERM; echo running >>$1; sleep 100; sleep 100");
        long end = Machine.uptime() + 200;
        send("end " + end);
        group("alone");
        awaitWritten("running");
        send("sweep 0");
        assertThat(response()).isEqualTo("left " + command.pid());
        assertThat(response()).isEqualTo("ended");
        assertThat(command.waitFor()).isEqualTo(128 + 9);
        assertThat(Machine.uptime()).isBetween(end - GRACE / 3, end + NOISE);
    }

    /** Signals meant for mortise or the command do not stop the guardian. */
    @Test
    void guardianIgnoresSignals() throws Exception {
        run(2000, "echo running >>$1; sleep 100");
        for (String signal : List.of("INT", "TERM", "HUP", "QUIT", "TSTP", "PIPE")) {
            Processes.signal(signal, guardian.pid());
            Processes.signal(signal, watch().pid());
        }
        send("sweep 0");
        assertThat(response()).startsWith("left ");
        assertThat(watch()).isNotNull();
    }

    /** The guardian works without a temporary folder. */
    @Test
    void noFileIsMade() throws Exception {
        assertThat(temporary).isEmptyDirectory();
        Files.delete(temporary);
        start(guardian(temporary));
        run(2000, "echo running >>$1; sleep 100");
    }

    private void oldShell() {
        script = script.replace("[ -p /proc/$$/fd/3 ] &&", "false &&");
        assertThat(script).contains("false &&");
    }

    /**
     * If the shell's here-documents are not pipes, the guardian uses named pipes and deletes them before {@code ready}.
     */
    @Test
    void namedPipes() throws Exception {
        oldShell();
        start(guardian(temporary));
        assertThat(temporary).isEmptyDirectory();
        long end = run(200, STUBBORN);
        end += 50;
        send("end " + end);
        assertThat(response()).isEqualTo("ended");
        assertThat(awaitCommandGone()).isBetween(end - GRACE / 3, end + NOISE);
        assertThat(temporary).isEmptyDirectory();
    }

    /** With named pipes, a killed guardian leaves no command waiting at the gate. */
    @Test
    void namedPipesWithAKilledGuardian() throws Exception {
        oldShell();
        start(guardian(temporary));
        command(false, "echo running >>$1; sleep 100");
        guardian.destroyForcibly();
        assertThat(command.waitFor(10, TimeUnit.SECONDS)).isTrue();
        assertThat(written()).isEmpty();
    }

    /** If named pipes are needed and the temporary folder is missing, the guardian reports that and exits. */
    @Test
    void noTemporaryFolder() throws Exception {
        oldShell();
        Process other = guardian(folder.resolve("none"));
        String text = new String(other.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertThat(text).contains("none").doesNotContain("ready");
        assertThat(other.waitFor()).isNotZero();
    }

    /** The guardian ignores a message that mortise's death truncated. */
    @Test
    void truncatedMessageIsIgnored() throws Exception {
        long end = run(200, STUBBORN);
        in.write(("end " + (end + 2000)).getBytes(StandardCharsets.US_ASCII));
        in.close();
        assertThat(awaitCommandGone()).isLessThan(end + NOISE);
    }

    /** The command inherits none of the guardian's variables or file descriptors. */
    @Test
    void commandInheritsNothingFromTheGuardian() throws Exception {
        run(2000, "env >>$1; ls -l /proc/$$/fd >>$1; echo running >>$1; sleep 100");
        assertThat(written())
                .doesNotContain("mortise_")
                .doesNotContain("MORTISE_GUARDIAN")
                .doesNotContain(" 3 -> ");
    }
}
