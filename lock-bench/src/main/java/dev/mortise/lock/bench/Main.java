package dev.mortise.lock.bench;

import java.io.IOException;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** The command: {@code java -jar lock-bench/target/bench/lock-bench.jar}. */
@Command(
        name = "bench",
        description = {
            "Measures Mortise, the bare floor and other lock libraries, on servers that it starts.",
            "Prints each store's results when that store is done. Progress goes to standard error. The exit status is 1"
                    + " if a peer failed."
        },
        subcommands = Endurance.class,
        sortOptions = false,
        mixinStandardHelpOptions = true)
final class Main implements Callable<Integer> {
    private static final String ALL_SCENARIOS = "abcdefghijklmn";

    @Option(
            names = "--only",
            paramLabel = "TIER",
            split = ",",
            description = "${COMPLETION-CANDIDATES}. Default: all but MYSQL and MONGODB.")
    private Set<Tier> tiers = EnumSet.complementOf(EnumSet.of(Tier.MYSQL, Tier.MONGODB));

    @Option(
            names = "--scenarios",
            paramLabel = "LETTERS",
            description = "Letters from a to n, such as af. Default: all.")
    private String scenarios = ALL_SCENARIOS;

    @Option(
            names = "--peers",
            paramLabel = "PEER",
            split = ",",
            description = "${COMPLETION-CANDIDATES}. Default: all.")
    private Set<Peer> peers = EnumSet.allOf(Peer.class);

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Rounds of a, b, c, d, f, g, l, m and n. Default: ${DEFAULT-VALUE}.")
    private int rounds = 3;

    @Option(
            names = "--seconds",
            paramLabel = "N",
            description =
                    "The length of a round; i, j, l and m take 4 times as long, and n 12 times. Default: ${DEFAULT-VALUE}.")
    private double seconds = 0.5;

    @Option(
            names = "--warm-up",
            paramLabel = "N",
            description = "Seconds of work before a process is first timed. Default: ${DEFAULT-VALUE}.")
    private double warmUp = 6;

    @Option(names = "--idle", paramLabel = "N", description = "Seconds of e, h and k. Default: ${DEFAULT-VALUE}.")
    private double idle = 30;

    @Option(names = "--html", paramLabel = "FILE", description = "Also writes a page with plots.")
    private @Nullable Path html;

    @Option(names = "--save", paramLabel = "FILE", description = "Also writes the raw results, for --summarize.")
    private @Nullable Path save;

    @Option(
            names = "--summarize",
            paramLabel = "FILE",
            arity = "1..*",
            description = "Measures nothing, and prints the median of saved runs as Markdown tables.")
    private List<Path> saved = List.of();

    @Option(names = "--plot", paramLabel = "FILE", description = "With --summarize: also writes an SVG plot.")
    private @Nullable Path plot;

    @Option(
            names = "--jvm",
            paramLabel = "OPTION",
            description = "An option for the measured JVMs, such as a profiler's. Repeatable.")
    private List<String> jvm = List.of();

    private Main() {}

    public static void main(String[] args) {
        System.exit(run(args));
    }

    /** Runs the command, and returns its exit code instead of exiting. */
    static int run(String... args) {
        CommandLine line = new CommandLine(new Main());
        line.setCaseInsensitiveEnumValuesAllowed(true);
        return line.execute(args);
    }

    @Override
    public Integer call() throws InterruptedException {
        Set<Scenario> chosen = EnumSet.allOf(Scenario.class);
        chosen.removeIf(scenario -> !scenarios.toLowerCase(Locale.ROOT).contains(scenario.letter));
        if (chosen.isEmpty() || rounds < 1 || !(seconds > 0) || !(warmUp >= 0) || !(idle > 0)) {
            return fail(
                    "give a scenario from a to n, at least one round, and positive lengths",
                    CommandLine.ExitCode.USAGE);
        }
        if (plot != null && saved.isEmpty()) {
            return fail("--plot needs --summarize; --html plots a single run", CommandLine.ExitCode.USAGE);
        }
        for (Path file : Arrays.asList(html, save, plot)) {
            Path folder = file == null ? null : file.toAbsolutePath().getParent();
            if (folder != null && !Files.isDirectory(folder)) {
                return fail("cannot write " + file + "; create its folder first", CommandLine.ExitCode.USAGE);
            }
        }
        PrintWriter out = new PrintWriter(System.out, true, StandardCharsets.UTF_8);
        try {
            return saved.isEmpty()
                    ? measure(
                            new Bench.Plan(
                                    tiers, chosen, peers, rounds, length(warmUp), length(seconds), length(idle), jvm),
                            out)
                    : summarize(out);
        } catch (IOException e) {
            return fail(e.toString(), CommandLine.ExitCode.SOFTWARE);
        } catch (AssertionError serverDidNotStart) {
            return fail(String.valueOf(serverDidNotStart.getMessage()), CommandLine.ExitCode.SOFTWARE);
        }
    }

    private int measure(Bench.Plan plan, PrintWriter out) throws IOException, InterruptedException {
        Report.Machine before = Report.Machine.now();
        try (Bench bench = new Bench(plan, text -> System.err.println("bench: " + text))) {
            // Ctrl-C leaves no server, process or folder behind.
            Thread atExit = new Thread(bench::close);
            Runtime.getRuntime().addShutdownHook(atExit);
            Supplier<Report> report =
                    () -> new Report(plan, bench.results(), before, Report.Machine.now(), bench.serverVersion());
            for (Tier tier : EnumSet.copyOf(tiers)) {
                bench.run(tier);
                if (bench.isClosed()) {
                    return CommandLine.ExitCode.SOFTWARE;
                }
                report.get().text(tier, out);
                if (html != null) {
                    Files.writeString(html, report.get().html());
                }
                if (save != null) {
                    ResultsFile.write(bench.results(), save);
                }
            }
            Runtime.getRuntime().removeShutdownHook(atExit);
            report.get().conditions().forEach(out::println);
            return bench.results().rows().stream().allMatch(row -> row.failure == null) ? 0 : 1;
        }
    }

    private int summarize(PrintWriter out) throws IOException {
        List<Results> runs = new ArrayList<>();
        for (Path file : saved) {
            runs.add(ResultsFile.read(file));
        }
        Summary summary = new Summary(runs);
        out.print(summary.markdown());
        out.flush();
        if (plot != null) {
            Files.writeString(plot, summary.plot());
        }
        return 0;
    }

    private static int fail(String message, int status) {
        System.err.println("bench: " + message);
        return status;
    }

    private static Duration length(double seconds) {
        return Duration.ofNanos((long) (seconds * 1e9));
    }
}
