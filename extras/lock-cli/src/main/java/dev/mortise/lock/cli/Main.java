package dev.mortise.lock.cli;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.cli.console.Arguments;
import dev.mortise.lock.cli.console.CtrlC;
import dev.mortise.lock.cli.console.Environment;
import dev.mortise.lock.cli.console.Failure;
import dev.mortise.lock.cli.console.Logging;
import dev.mortise.lock.cli.console.Text;
import dev.mortise.lock.cli.operator.OperatorCommands;
import dev.mortise.lock.cli.operator.StoresCommand;
import dev.mortise.lock.cli.run.RunOptions;
import dev.mortise.lock.cli.store.DefaultStore;
import dev.mortise.lock.cli.store.Store;
import dev.mortise.lock.cli.store.StoreFiles;
import dev.mortise.lock.cli.tck.Tck;
import dev.mortise.lock.internal.Inputs;
import dev.mortise.lock.internal.Versions;
import dev.mortise.lock.jdbc.JdbcLocks;
import dev.mortise.lock.redlock.RedlockLocks;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.Providers;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.AutoComplete;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParseResult;

/** The entry point of {@code mortise}. */
final class Main {
    private static final int MOST_ARGUMENTS = 2000;

    private Main() {}

    /** The Java launcher accepts a package-private main class. */
    public static void main(String[] args) {
        CtrlC.install();
        Environment.applyProperties();
        Logging.install();
        CtrlC.exit(run(Arguments.of(args)));
    }

    static int run(Arguments arguments) {
        try {
            return new Main().dispatch(arguments);
        } catch (Failure e) {
            return failed(e.code, e, e.getMessage());
        } catch (IllegalArgumentException e) {
            return failed(Failure.USAGE, e, e.getMessage());
        } catch (LockStoreException e) {
            // The library's advice for a missing driver is meant for applications.
            String message = String.valueOf(e.getMessage())
                    .replaceFirst("; add (\\S+) to the class path.*", "; list the jar of $1 in MORTISE_CLASSPATH");
            return failed(Failure.UNAVAILABLE, e, message);
        } catch (RuntimeException | LinkageError | OutOfMemoryError e) {
            if (e instanceof LinkageError && Inputs.isWorkingDirectoryGarbled()) {
                // Some classes of the JDK cannot be initialized there.
                return failed(
                        Failure.USAGE,
                        e,
                        "the name of the working directory cannot be read in this locale; set LC_ALL to a UTF-8 locale,"
                                + " such as C.UTF-8, or change the directory");
            }
            return failed(Failure.INTERNAL, e, "internal error: " + e + "; set MORTISE_DEBUG=1 for a stack trace");
        }
    }

    private static int failed(int code, Throwable e, @Nullable String message) {
        Text.complain(Inputs.brief(message == null ? e.toString() : message));
        if ("1".equals(System.getenv("MORTISE_DEBUG"))) {
            e.printStackTrace();
        }
        return code;
    }

    private int dispatch(Arguments arguments) throws Failure {
        // Arguments after -- belong to the command, so picocli must not see them.
        int dashes = arguments.indexOfDashes();
        int end = dashes < 0 ? arguments.count() : dashes;
        if (end > MOST_ARGUMENTS) {
            throw new Failure(
                    Failure.USAGE, "more than " + MOST_ARGUMENTS + " arguments; put -- before the command to run");
        }
        CommandSpec spec = Commands.mortise();
        CommandLine line = new CommandLine(spec)
                // A name may start with @.
                .setExpandAtFiles(false);
        ParseResult parsed;
        try {
            parsed = line.parseArgs(arguments.texts(0, end));
            ParseResult sub = parsed.subcommand();
            if (sub != null && !sub.unmatched().isEmpty()) {
                // Picocli accepts extra words beside -h, but in "run NAME df -h" that option is the command's.
                throw new CommandLine.UnmatchedArgumentException(
                        sub.commandSpec().commandLine(), sub.unmatched());
            }
        } catch (CommandLine.ParameterException e) {
            // The cause is omitted, because it quotes the arguments.
            throw new Failure(Failure.USAGE, Commands.explain(e));
        }
        if (parsed.isUsageHelpRequested()
                || (parsed.hasSubcommand() && parsed.subcommand().isUsageHelpRequested())) {
            CommandLine target =
                    parsed.hasSubcommand() ? parsed.subcommand().commandSpec().commandLine() : line;
            target.usage(System.out);
            return 0;
        }
        if (parsed.isVersionHelpRequested()) {
            System.out.println("mortise " + version());
            return 0;
        }
        if (!parsed.hasSubcommand()) {
            throw new Failure(Failure.USAGE, "missing command; expected " + Commands.VERBS + "; see mortise --help");
        }
        ParseResult command = parsed.subcommand();
        String verb = command.commandSpec().name();
        if (end + 1 < arguments.count() && !verb.equals("run") && !OperatorCommands.VERBS.contains(verb)) {
            throw new Failure(Failure.USAGE, "mortise " + verb + " takes nothing after --; remove the dashes");
        }
        return switch (verb) {
            case "run" -> RunOptions.read(command, arguments, dashes).call();
            case "stores" -> StoresCommand.call(command);
            case "init", "replace" -> administer(verb, command);
            case "completion" -> {
                System.out.print(AutoComplete.bash("mortise", line));
                yield 0;
            }
            case "prune" -> prune(command);
            case "tck" -> tck(command);
            default -> OperatorCommands.call(command, arguments, dashes);
        };
    }

    private static int prune(ParseResult parsed) throws Failure {
        Option<Duration> option = Option.duration("--older-than", "1d", "");
        Duration age = option.parse(parsed.matchedOptionValue(option.name(), option.fallback()));
        Store store =
                Store.of(parsed.matchedOptionValue("--store", null), parsed).withEnvironmentLogin();
        long rows = JdbcLocks.prune(StoreFiles.existing(store.uri), store.options, age);
        DefaultStore.mention(store);
        System.out.println("deleted " + rows + (rows == 1 ? " row" : " rows"));
        return 0;
    }

    private int administer(String verb, ParseResult parsed) throws Failure {
        String uri = parsed.matchedPositionalValue(0, null);
        if (uri == null) {
            throw new Failure(
                    Failure.USAGE, "missing server list: mortise " + verb + " redlock://HOST:PORT,HOST:PORT,HOST:PORT");
        }
        Store store = Store.of(uri, parsed).withoutClientOptions().withEnvironmentLogin();
        List<String> done = verb.equals("init")
                ? RedlockLocks.initialise(store.uri, store.options)
                : RedlockLocks.replace(store.uri, store.options);
        done.forEach(System.out::println);
        return 0;
    }

    private static int tck(ParseResult parsed) throws Failure {
        String uri = parsed.matchedPositionalValue(0, null);
        if (uri == null && Store.fromEnvironment() == null) {
            throw new Failure(Failure.USAGE, "name the store: mortise tck URI");
        }
        Store store = Store.of(uri, parsed).withoutClientOptions();
        // The variables are the fence's login. Of the stores, only database servers and Redlock share it.
        boolean fenceOnly = parsed.hasMatchedOption("--fence")
                && !parsed.<String>matchedOptionValue("--fence", "").startsWith("jdbc:sqlite:")
                && !declaresLogin(store);
        return new Tck(fenceOnly ? store : store.withEnvironmentLogin(), parsed).call();
    }

    private static boolean declaresLogin(Store store) {
        return Providers.find().loaded().stream()
                .filter(provider -> provider.schemes().containsKey(store.scheme()))
                .flatMap(provider -> provider.options().stream())
                .anyMatch(option -> option.name().equals("password"));
    }

    /** Returns the version that Maven wrote into the jar. */
    private static String version() {
        return Versions.read(Main.class, "META-INF/maven/dev.mortise/lock-cli/pom.properties")
                .orElse("(not from a jar)");
    }
}
