package dev.mortise.lock.cli.console;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.logging.Handler;
import java.util.logging.Level;
import java.util.logging.LogManager;
import java.util.logging.Logger;

/**
 * Configures logging to print one line per warning on standard error. The JVM's default prints two lines per record,
 * and includes the libraries' INFO messages.
 *
 * <p>The JVM instantiates this class when logging is first used. A run that logs nothing avoids that cost.
 */
public final class Logging {
    private static final String CONFIGURATION = """
            handlers=java.util.logging.ConsoleHandler
            .level=WARNING
            # INFO reaches the TCK's report, not the console.
            dev.mortise.level=INFO
            # mortise run reports a lost lease and a failed renewal itself.
            dev.mortise.lock.leases.level=OFF
            java.util.logging.ConsoleHandler.level=WARNING
            java.util.logging.SimpleFormatter.format=mortise: warning: %5$s%n
            """;

    /** Called by the JVM's {@link LogManager}. */
    public Logging() throws IOException {
        LogManager.getLogManager()
                .readConfiguration(new ByteArrayInputStream(CONFIGURATION.getBytes(StandardCharsets.ISO_8859_1)));
    }

    /** Selects this configuration, unless the user has configured logging. */
    public static void install() {
        if (System.getProperty("java.util.logging.config.file") == null) {
            System.getProperties().putIfAbsent("java.util.logging.config.class", Logging.class.getName());
        }
    }

    public static boolean isInstalled() {
        return Logging.class.getName().equals(System.getProperty("java.util.logging.config.class"));
    }

    /** Does nothing if the user has configured logging. */
    static void silence() {
        if (isInstalled()) {
            for (Handler console : Logger.getLogger("").getHandlers()) {
                console.setLevel(Level.OFF);
            }
        }
    }
}
