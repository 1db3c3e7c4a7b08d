package dev.mortise.lock.cli.guardian;

import dev.mortise.lock.cli.console.Environment;
import dev.mortise.lock.cli.console.Failure;
import dev.mortise.lock.cli.console.Text;
import java.io.File;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * The user's command and its descendants. It starts only when the guardian opens the gate, a pipe that it blocks on.
 */
public final class Command {
    private final Process leader;
    private final long born;
    private final boolean alone;

    private Command(Process leader, long born, boolean alone) {
        this.leader = leader;
        this.born = born;
        this.alone = alone;
    }

    /**
     * Fails as a shell would if the command is missing or not executable. Call it under the lock, because the previous
     * holder may have created the file.
     */
    public static void require(String name) throws Failure {
        if (name.indexOf('/') >= 0) {
            File file = new File(name);
            if (!file.exists()) {
                throw new Failure(Failure.NOT_FOUND, "the command " + Text.quoted(name) + " does not exist");
            }
            if (file.isDirectory() || !file.canExecute()) {
                throw new Failure(
                        Failure.NOT_EXECUTABLE,
                        "the command " + Text.quoted(name) + " cannot be executed: "
                                + (file.isDirectory() ? "it is a folder" : "try chmod +x"));
            }
            return;
        }
        String path = System.getenv("PATH");
        // Only the shell can search a folder whose name the JVM could not decode.
        if (name.isEmpty() || path == null || path.indexOf('\ufffd') >= 0) {
            return;
        }
        File blocked = null;
        for (String folder : path.split(":", -1)) {
            File file = new File(folder.isEmpty() ? "." : folder, name);
            if (file.isFile()) {
                if (file.canExecute()) {
                    return;
                }
                blocked = file;
            }
        }
        if (blocked != null) {
            throw new Failure(
                    Failure.NOT_EXECUTABLE,
                    "the command " + Text.quoted(blocked.getPath()) + " cannot be executed: try chmod +x");
        }
        throw new Failure(
                Failure.NOT_FOUND,
                "the command " + Text.quoted(name) + " was not found in any folder of PATH; check its name");
    }

    /**
     * Starts the process, which runs the command only after the guardian opens the gate.
     *
     * @param arguments in the format that {@code command.sh} expects; escaped if {@code coded}
     * @param variables added to the command's environment
     * @param alone whether the command stays in this session, to use the terminal. Its descendants are then not tracked
     */
    public static Command start(
            String gate, boolean coded, List<String> arguments, Map<String, String> variables, boolean alone)
            throws Failure {
        List<String> words = new ArrayList<>();
        if (!alone) {
            // The child is not a group leader, so setsid does not fork, and the child's pid becomes the session id.
            words.add("setsid");
        }
        words.addAll(List.of("sh", "-c", Script.read("command.sh"), "mortise", gate, coded ? "coded" : "plain"));
        words.addAll(arguments);
        ProcessBuilder builder = new ProcessBuilder(words).inheritIO();
        Environment.restoreLocale(builder.environment());
        builder.environment().putAll(variables);
        Process process;
        try {
            process = builder.start();
        } catch (IOException e) {
            throw new Failure(Failure.NOT_EXECUTABLE, "the command cannot be started: " + e.getMessage(), e);
        }
        Machine.Stat stat = Machine.stat(process.pid());
        if (stat == null) {
            process.destroyForcibly();
            throw new Failure(Failure.INTERNAL, "the command was killed before it started");
        }
        return new Command(process, stat.born, alone);
    }

    public void guardBy(Guardian guardian) {
        guardian.group(leader.pid(), born, alone);
    }

    /** Waits for the command's own process. Returns its exit code, or 128 + n if signal n killed it. */
    public int await() throws InterruptedException {
        return leader.waitFor();
    }

    /** Returns the ids of the command's known live processes. */
    public List<Long> left() {
        if (alone) {
            return leader.isAlive() ? List.of(leader.pid()) : List.of();
        }
        try {
            return Machine.session(leader.pid(), born);
        } catch (IOException e) {
            throw new IllegalStateException(e.getMessage(), e);
        }
    }

    /** Sends KILL to the remaining processes. It does not use the guardian, which may have died. */
    public void kill() {
        if (alone) {
            leader.destroyForcibly();
            return;
        }
        if (!left().isEmpty()) {
            killGroup();
            // Covers processes in other groups, and all processes if killGroup could not fork.
            for (long pid : left()) {
                Optional<ProcessHandle> handle = ProcessHandle.of(pid);
                if (handle.isPresent()) {
                    handle.get().destroyForcibly();
                }
            }
        }
    }

    /** Kills the group atomically, so that no process escapes by forking. Java can only kill single processes. */
    private void killGroup() {
        ProcessBuilder builder = new ProcessBuilder("sh", "-c", "kill -s KILL -- \"-$0\"", Long.toString(leader.pid()))
                .redirectErrorStream(true)
                .redirectOutput(Redirect.DISCARD);
        try {
            Process kill = builder.start();
            if (!kill.waitFor(5, TimeUnit.SECONDS)) {
                kill.destroyForcibly();
            }
        } catch (IOException e) {
            // The fork failed, so the caller kills the processes one by one.
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
