package dev.mortise.lock.cli.tck;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.cli.console.CtrlC;
import dev.mortise.lock.cli.console.Environment;
import dev.mortise.lock.cli.console.Failure;
import dev.mortise.lock.cli.console.Text;
import dev.mortise.lock.cli.store.Store;
import dev.mortise.lock.internal.Inputs;
import dev.mortise.lock.internal.config.TextFile;
import dev.mortise.lock.tck.TckRun;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ParseResult;
import sun.misc.Signal;
import sun.misc.SignalHandler;

/** {@code mortise tck}: prints progress on standard error and results on standard output, and writes the report. */
public final class Tck implements SignalHandler {
    private static final int BROKEN = 1;

    private final Store store;
    private final TckRun run;
    private final Path folder;
    /** The JDBC URL given with {@code --fence}, or null. */
    private final @Nullable String fence;

    private final long began = System.nanoTime();
    private final Thread main = Thread.currentThread();
    private int signal;

    public Tck(Store store, ParseResult parsed) throws Failure {
        this.store = store;
        folder = Inputs.path(parsed.matchedOptionValue("--report", "mortise-tck"));
        run = TckRun.of(store.uri, store.options)
                .seed(number(parsed, "--seed", Long.MIN_VALUE, Long.MAX_VALUE, 1))
                .scenarios((int) number(parsed, "--scenarios", 0, 1_000_000, 60))
                .length(Duration.ofMinutes(number(parsed, "--minutes", 0, 100_000, 0)))
                .processes(!parsed.hasMatchedOption("--no-processes"))
                .report(folder);
        String prefix = parsed.matchedOptionValue("--prefix", null);
        if (prefix != null) {
            run.prefix(prefix);
        }
        String replay = parsed.matchedOptionValue("--replay", null);
        if (replay != null) {
            run.replay(replay);
        }
        fence = parsed.matchedOptionValue("--fence", null);
        if (fence != null) {
            Inputs.limited("--fence", fence);
        }
        if (fence != null && parsed.hasMatchedOption("--no-processes")) {
            throw new Failure(
                    Failure.USAGE, "--fence needs client processes, so it cannot be combined with --no-processes");
        }
        if (!parsed.hasMatchedOption("--quiet")) {
            run.progress(line -> Text.complain(String.format("%4d s  %s", seconds(), line)));
        }
    }

    private long seconds() {
        return Duration.ofNanos(System.nanoTime() - began).toSeconds();
    }

    private static long number(ParseResult parsed, String option, long least, long most, long otherwise)
            throws Failure {
        String text = parsed.matchedOptionValue(option, null);
        if (text == null) {
            return otherwise;
        }
        try {
            long number = Long.parseLong(text);
            if (number >= least && number <= most) {
                return number;
            }
        } catch (NumberFormatException e) {
            // Reported below.
        }
        throw new Failure(
                Failure.USAGE,
                option + " must be a whole number" + (least == 0 ? " from 0 to " + most : "") + ", not "
                        + Text.quoted(Inputs.shown(text)));
    }

    public int call() throws Failure {
        for (String name : List.of("INT", "TERM", "HUP")) {
            try {
                Signal.handle(new Signal(name), this);
            } catch (IllegalArgumentException e) {
                // With -Xrs the JVM handles no signals. A signal then kills it, and the leases expire.
            }
        }
        TckRun.Result result;
        try (DeferredWarnings warnings = new DeferredWarnings()) {
            result = run();
            warnings.shownIn(result.overview());
        } catch (InterruptedException e) {
            return interrupted();
        } catch (IOException e) {
            throw new Failure(
                    Failure.UNAVAILABLE,
                    "cannot write the report to " + Text.quoted(folder.toString()) + ": " + e.getMessage()
                            + "; choose another directory with --report",
                    e);
        } catch (LockStoreException e) {
            // A store may report an interrupt as its own exception.
            if (signalled() != 0) {
                return interrupted();
            }
            throw e;
        }
        print(result, System.out);
        return result.broken().isEmpty() ? 0 : BROKEN;
    }

    private TckRun.Result run() throws Failure, IOException, InterruptedException {
        if (fence == null) {
            return run.run();
        }
        Path file = Files.createTempFile("mortise-fence", "");
        try (FenceSpace space = FenceSpace.make(
                fence, Objects.requireNonNullElse(Environment.variable("MORTISE_USER"), ""), fencePassword())) {
            return run.resource(space.reference(file), "a table in " + space + ", behind JdbcFence")
                    .run();
        } finally {
            Files.delete(file);
        }
    }

    private static String fencePassword() throws Failure {
        String file = Environment.variable("MORTISE_PASSWORD_FILE");
        return file != null
                ? TextFile.readSecret("password-file", file)
                : Objects.requireNonNullElse(Environment.variable("MORTISE_PASSWORD"), "");
    }

    private int interrupted() {
        Text.complain("interrupted by signal " + (signalled() - Failure.SIGNAL) + "; all locks were released");
        return signalled();
    }

    private void print(TckRun.Result result, PrintStream out) {
        out.println(store.shown + ": " + result.held().size() + " rules hold, "
                + result.broken().size() + " broken, " + result.notTested().size() + " not tested"
                + (result.knownFailures().isEmpty()
                        ? ""
                        : ", " + result.knownFailures().size() + " known to fail"));
        if (fence != null) {
            out.println("protected: a table in " + Text.visible(fence) + ", behind JdbcFence");
        }
        result.broken().values().forEach(message -> {
            out.println();
            message.lines().map(Text::visible).forEach(out::println);
        });
        if (!result.broken().isEmpty()) {
            out.println();
        }
        result.overview().stream().flatMap(String::lines).forEach(out::println);
        out.println("report: " + Text.visible(folder.resolve("report.html").toString()) + " and report.json");
    }

    private synchronized int signalled() {
        return signal;
    }

    /** The first signal interrupts the run, which releases its locks. A second signal halts the JVM. */
    @Override
    public synchronized void handle(Signal caught) {
        CtrlC.record(caught, false);
        if (signal != 0) {
            CtrlC.dieIfReceived();
            Runtime.getRuntime().halt(Failure.SIGNAL + caught.getNumber());
        }
        signal = Failure.SIGNAL + caught.getNumber();
        main.interrupt();
    }
}
