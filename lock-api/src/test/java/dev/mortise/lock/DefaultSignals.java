package dev.mortise.lock;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/**
 * Starts a process with default signal handling. A background job passes on SIGINT and SIGQUIT as ignored, and {@code nohup}
 * does so with SIGHUP; neither a JVM nor a shell can then handle them.
 */
public final class DefaultSignals {
    private DefaultSignals() {}

    /** {@code env} replaces itself with the command, so the process id is the command's. */
    public static Process start(ProcessBuilder builder) throws IOException {
        List<String> command = builder.command();
        List<String> reset = new ArrayList<>(List.of("env", "--default-signal=INT,QUIT,HUP"));
        reset.addAll(command);
        try {
            return builder.command(reset).start();
        } finally {
            builder.command(command);
        }
    }
}
