package dev.mortise.lock.cli.console;

import java.io.IOException;
import java.lang.reflect.InaccessibleObjectException;
import java.lang.reflect.Method;
import sun.misc.Signal;
import sun.misc.SignalHandler;

/**
 * Ends this process by INT after Ctrl-C. Bash stops a script only if its child has died of that signal, and continues
 * after any exit code, including the JVM's 130.
 */
public final class CtrlC implements SignalHandler {
    private static final Signal INT = new Signal("INT");
    private static final int CODE = Failure.SIGNAL + INT.getNumber();

    private static volatile boolean received;
    private static volatile boolean reachedCommand;

    private CtrlC() {}

    /** Makes INT end the process at once. A subcommand that must clean up sets its own handler. */
    public static void install() {
        try {
            Signal.handle(INT, new CtrlC());
        } catch (IllegalArgumentException e) {
            // With -Xrs the JVM handles no signals, so INT kills it.
        }
    }

    @Override
    public void handle(Signal caught) {
        record(caught, false);
        exit(CODE);
    }

    /** Remembers a signal, if it is INT, for {@link #exit}. */
    public static void record(Signal caught, boolean reachesCommand) {
        if (caught.equals(INT)) {
            if (reachesCommand) {
                reachedCommand = true;
            }
            received = true;
        }
    }

    /** Dies of an INT that was received, unless the user's command has handled it. Otherwise exits with the code. */
    public static void exit(int code) {
        if (received && (code == CODE || !reachedCommand)) {
            runShutdownHooks();
            dieIfReceived();
            Runtime.getRuntime().halt(CODE);
        }
        System.exit(code);
    }

    /** Runs no shutdown hooks. Returns if the signal cannot kill this process, as when it is process 1 of a container. */
    public static void dieIfReceived() {
        if (!received) {
            return;
        }
        Signal.handle(INT, SignalHandler.SIG_DFL);
        try {
            // Signal.raise refuses a signal that has no Java handler.
            new ProcessBuilder("/bin/sh", "-c", "kill -s INT $PPID")
                    .start()
                    .onExit()
                    .join();
        } catch (IOException e) {
            // The caller's exit code still reports the signal.
        }
    }

    /** Does what an exit does before it halts, such as deleting temporary files. Java has no public method for that. */
    private static void runShutdownHooks() {
        try {
            Method shutdown = Class.forName("java.lang.Shutdown").getDeclaredMethod("shutdown");
            shutdown.setAccessible(true);
            shutdown.invoke(null);
        } catch (ReflectiveOperationException | InaccessibleObjectException e) {
            // The manifest and the launchers open java.lang. Without that, temporary files stay, as after a kill.
        }
    }
}
