package dev.mortise.lock.bench;

import java.io.IOException;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** The command: {@code java -jar extras/lock-bench/target/bench/lock-bench.jar}. */
@Command(
        name = "bench",
        description = {
            "Measures Mortise, the bare floor and other lock libraries, on servers that it starts.",
            "Prints each store's results when that store is done. Progress goes to standard error. The exit status is 1"
                    + " if a peer failed."
        },
        subcommands = {Endurance.class, Overload.class},
        sortOptions = false,
        mixinStandardHelpOptions = true)
final class Main implements Callable<Integer> {
    @Option(
            names = "--only",
            paramLabel = "STORE",
            split = ",",
            description = "${COMPLETION-CANDIDATES}. Default: all.")
    private Set<Tier> tiers = EnumSet.allOf(Tier.class);

    @Option(
            names = "--scenarios",
            paramLabel = "WORD",
            split = ",",
            description = "${COMPLETION-CANDIDATES}. Default: all.")
    private Set<Scenario> scenarios = EnumSet.allOf(Scenario.class);

    @Option(
            names = "--peers",
            paramLabel = "PEER",
            split = ",",
            description = "${COMPLETION-CANDIDATES}. Default: all.")
    private Set<Peer> peers = EnumSet.allOf(Peer.class);

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description =
                    "The most rounds; busy has three quarters of them, and busy-2000 a third. Default: ${DEFAULT-VALUE}.")
    private int rounds = 9;

    @Option(
            names = "--seconds",
            paramLabel = "N",
            description =
                    "The length of a round; busy takes 5 times as long, and busy-2000 15 times. Default: ${DEFAULT-VALUE}.")
    private double seconds = 0.4;

    @Option(
            names = "--warm-up",
            paramLabel = "N",
            description =
                    "Seconds of work before a process is first timed; a third of it before each scenario. Default: ${DEFAULT-VALUE}.")
    private double warmUp = 6;

    @Option(
            names = "--idle",
            paramLabel = "N",
            description = "Seconds for which locks are held. Default: ${DEFAULT-VALUE}.")
    private double idle = 30;

    @Option(names = "--save", paramLabel = "FILE", description = "Also writes the raw results, for --summarize.")
    private @Nullable Path save;

    @Option(
            names = "--summarize",
            paramLabel = "FILE",
            arity = "1..*",
            description =
                    "Measures nothing, and prints the first saved run as Markdown tables, with every run's ratios.")
    private List<Path> saved = List.of();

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
        if (rounds < 1 || !(seconds > 0) || !(warmUp >= 0) || !(idle > 0)) {
            return fail("give at least one round, and positive lengths", CommandLine.ExitCode.USAGE);
        }
        Path folder = save == null ? null : save.toAbsolutePath().getParent();
        if (folder != null && !Files.isDirectory(folder)) {
            return fail("cannot write " + save + "; create its folder first", CommandLine.ExitCode.USAGE);
        }
        PrintWriter out = new PrintWriter(System.out, true, StandardCharsets.UTF_8);
        try {
            return saved.isEmpty()
                    ? measure(
                            new Bench.Plan(
                                    scenarios, peers, rounds, length(warmUp), length(seconds), length(idle), jvm),
                            out)
                    : summarize(out);
        } catch (IOException e) {
            return fail(e.toString(), CommandLine.ExitCode.SOFTWARE);
        } catch (AssertionError serverDidNotStart) {
            return fail(String.valueOf(serverDidNotStart.getMessage()), CommandLine.ExitCode.SOFTWARE);
        }
    }

    private int measure(Bench.Plan plan, PrintWriter out) throws IOException, InterruptedException {
        try (Bench bench = new Bench(plan, text -> System.err.println("bench: " + text))) {
            // Ctrl-C leaves no server, process or folder behind.
            Thread atExit = new Thread(bench::close);
            Runtime.getRuntime().addShutdownHook(atExit);
            Results results = bench.results();
            for (Tier tier : EnumSet.copyOf(tiers)) {
                long begin = System.nanoTime();
                bench.run(tier);
                if (bench.isClosed()) {
                    return CommandLine.ExitCode.SOFTWARE;
                }
                results.rows().stream()
                        .filter(row -> row.peer.tier == tier)
                        .forEach(row -> out.println(Summary.details(results, row)));
                out.println(tier.title + " took "
                        + Duration.ofNanos(System.nanoTime() - begin).toSeconds() + " s\n");
                if (save != null) {
                    results.write(save);
                }
            }
            Runtime.getRuntime().removeShutdownHook(atExit);
            out.println(new Summary(List.of(results)).markdown());
            return results.rows().stream().allMatch(row -> row.failure == null) ? 0 : 1;
        }
    }

    private int summarize(PrintWriter out) throws IOException {
        List<Results> runs = new ArrayList<>();
        for (Path file : saved) {
            runs.add(Results.read(file));
        }
        out.println(new Summary(runs).markdown());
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
