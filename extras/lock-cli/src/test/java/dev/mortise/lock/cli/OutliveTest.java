package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.InCi;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.cli.guardian.Machine;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/** The command never outlives the lock on the default store, even if the guardian fails or a terminal sends signals. */
@Thorough
class OutliveTest extends OutliveContract {
    @Override
    List<String> store() {
        return List.of();
    }

    @Test
    @InCi("a command that outlives its killed holder")
    @Override
    void killed() throws Exception {
        super.killed();
    }

    @Test
    @InCi("a command that outlives the lease of its paused holder")
    @Override
    void stopped() throws Exception {
        super.stopped();
    }

    @Override
    void loseStore() throws IOException {
        Files.move(folder.resolve("state/mortise"), folder.resolve("away"));
    }

    @Override
    void bringStoreBack() throws IOException {
        Path store = folder.resolve("state/mortise");
        if (Files.exists(store)) {
            // A client recreated the folder in the meantime.
            Files.move(store, folder.resolve("new"));
        }
        Files.move(folder.resolve("away"), store);
    }

    @Override
    void stop(Mortise holder) throws Exception {
        super.stop(holder);
        stopOutsideCommit(holder.pid());
    }

    /** Retries the stop, because a process that is stopped inside an SQLite commit blocks all other writers. */
    private static void stopOutsideCommit(long stopped) throws Exception {
        while (Mortise.read(Path.of("/proc/locks"))
                .lines()
                .anyMatch(lock -> lock.matches(".*POSIX +ADVISORY +WRITE +" + stopped + " .*"))) {
            Processes.signal("CONT", stopped);
            TimeUnit.MILLISECONDS.sleep(20);
            Processes.signal("STOP", stopped);
        }
    }

    /** Mortise and its guardian are both stopped, so only the watchdog runs. */
    @Test
    void stoppedWithItsGuardian() throws Exception {
        Mortise holder = start(holder());
        Mortise next = waiting();
        long since = Machine.uptime();
        Processes.signal("STOP", guardian(holder).pid());
        stop(holder);
        assertNextTakesOver(holder, next, since);
        Processes.signal("CONT", holder.pid());
        assertThat(holder.exit()).isEqualTo(75);
    }

    private static ProcessHandle guardian(Mortise holder) {
        return ProcessHandle.of(holder.pid())
                .orElseThrow()
                .children()
                .filter(child -> Mortise.read(Path.of("/proc/" + child.pid() + "/cmdline"))
                        .contains("guardian"))
                .findFirst()
                .orElseThrow();
    }

    /** If the guardian is killed, mortise kills the command at once and then releases the lock. */
    @Test
    void guardianKilled() throws Exception {
        Mortise holder = start(holder());
        Mortise next = waiting();
        long since = Machine.uptime();
        guardian(holder).destroyForcibly();
        assertNextTakesOver(holder, next, since);
        assertThat(holder.exit()).isEqualTo(70);
        assertThat(holder.err())
                .isEqualTo("mortise: the guardian of the command was killed, and the command was ended\n");
    }

    /** The watchdog stops the command even if mortise and the guardian are both killed. */
    @Test
    void killedWithItsGuardian() throws Exception {
        Mortise holder = start(holder());
        Mortise next = waiting();
        long since = Machine.uptime();
        ProcessHandle guardian = guardian(holder);
        Processes.signal("STOP", holder.pid());
        guardian.destroyForcibly();
        Processes.signal("KILL", holder.pid());
        assertNextTakesOver(holder, next, since);
    }

    /** An interactive shell with job control, on its own pseudo-terminal. */
    private final class Terminal {
        private final Mortise script;
        private final OutputStream keys;

        Terminal() throws IOException {
            ProcessBuilder builder = Mortise.builder(processes, folder);
            // Keystrokes come through a named pipe.
            builder.command("sh", "-c", "exec script -qfc 'bash --norc --noprofile -i' /dev/null <\"$0\"", pipe());
            builder.environment().put("TERM", "dumb");
            script = Mortise.start(folder, builder);
            keys = Files.newOutputStream(Path.of(pipe()));
        }

        private String pipe() throws IOException {
            Path pipe = folder.resolve("keys");
            if (!Files.exists(pipe)) {
                try {
                    new ProcessBuilder("mkfifo", pipe.toString()).start().waitFor();
                } catch (InterruptedException e) {
                    throw new IOException(e);
                }
            }
            return pipe.toString();
        }

        void type(String text) throws IOException {
            keys.write(text.getBytes(StandardCharsets.UTF_8));
            keys.flush();
        }

        void typeCommand(ProcessBuilder builder) throws IOException {
            StringBuilder line = new StringBuilder("FIRST=yes");
            for (String word : builder.command()) {
                line.append(" '").append(word.replace("'", "'\\''")).append('\'');
            }
            // The line goes through a file, because a terminal limits the length of a line.
            Path file = Files.writeString(folder.resolve("line"), line + "\n");
            type(". " + file + "\n");
        }

        void end() throws Exception {
            type("\nexit\n");
            keys.close();
            script.exit();
        }
    }

    private long mortisePid() {
        return processes.alive("FIRST=yes").stream()
                .filter(process -> process.line().contains("dev.mortise.lock.cli.Main"))
                .findFirst()
                .orElseThrow()
                .pid();
    }

    /** Ctrl-Z stops only mortise. The command is stopped in time, and after {@code fg} mortise reports the loss. */
    @Test
    void controlZ() throws Exception {
        Terminal terminal = new Terminal();
        terminal.typeCommand(holder());
        terminal.script.awaitOut("in ");
        long mortise = mortisePid();
        Mortise next = waiting();
        long since = Machine.uptime();
        terminal.type("\u001a");
        await().atMost(Mortise.LONG).until(() -> Processes.state(mortise) == 'T');
        stopOutsideCommit(mortise);
        assertNextTakesOver(terminal.script, next, since);
        terminal.type("fg\necho code=$?.\n");
        terminal.script.awaitOut("code=75.");
        terminal.end();
    }

    /** Each Ctrl-C reaches the command once, as INT, and mortise waits for the command to exit. */
    @Test
    void controlC() throws Exception {
        Terminal terminal = new Terminal();
        terminal.typeCommand(
                Mortise.builder(
                        processes,
                        folder,
                        "run",
                        "x",
                        "--",
                        "sh",
                        "-c",
                        "n=0; trap 'n=$((n+1)); echo got-$n; [ $n -lt 2 ] || exit 9' INT; echo in 1; while :; do sleep 0.05; done"));
        Files.createFile(log());
        terminal.script.awaitOut("in 1");
        terminal.type("\u0003");
        terminal.script.awaitOut("got-1");
        terminal.type("\u0003");
        terminal.script.awaitOut("got-2");
        terminal.type("echo code=$?.\n");
        terminal.script.awaitOut("code=9.");
        terminal.end();
    }

    /** In the foreground Ctrl-C reaches the command directly, and once. */
    @Test
    void controlCInTheForeground() throws Exception {
        Terminal terminal = new Terminal();
        terminal.typeCommand(Mortise.builder(
                processes,
                folder,
                "run",
                "x",
                "--foreground",
                "--",
                "sh",
                "-c",
                "n=0; trap 'n=$((n+1)); echo got-$n' INT; trap 'exit $((n+10))' TERM; echo in 1; while :; do sleep 0.05;"
                        + " done"));
        Files.createFile(log());
        terminal.script.awaitOut("in 1");
        terminal.type("\u0003");
        terminal.script.awaitOut("got-1");
        Processes.signal("TERM", mortisePid());
        terminal.type("echo code=$?.\n");
        terminal.script.awaitOut("code=11.");
        terminal.end();
    }

    /** In the foreground, Ctrl-Z also suspends the command, which is still killed before the deadline. */
    @Test
    void controlZInTheForeground() throws Exception {
        Terminal terminal = new Terminal();
        terminal.typeCommand(Mortise.builder(
                processes,
                folder,
                "run",
                "x",
                "--foreground",
                "--lease",
                LEASE + "s",
                "--",
                "sh",
                "-c",
                "trap '' TERM; echo $MORTISE_TOKEN >>\"$0\"; echo in $MORTISE_TOKEN; while :; do read -r line </proc/uptime; done",
                log().toString()));
        terminal.script.awaitOut("in ");
        long mortise = mortisePid();
        Mortise next = waiting();
        long since = Machine.uptime();
        terminal.type("\u001a");
        await().atMost(Mortise.LONG).until(() -> Processes.state(mortise) == 'T');
        stopOutsideCommit(mortise);
        assertThat(next.exit()).isZero();
        assertThat(Long.parseLong(next.out().split(" ", -1)[1].replace(".", "")) - since)
                .isLessThanOrEqualTo((LEASE + 2 + BUSY) * 100L);
        terminal.type("fg\necho code=$?.\n");
        terminal.script.awaitOut("code=75.");
        terminal.end();
    }
}
