package dev.mortise.lock.cli;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.ClientOptions;
import dev.mortise.lock.jdbc.JdbcLocks;
import dev.mortise.lock.redlock.RedlockLocks;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.Providers;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParseResult;

/** The program {@code mortise}. */
final class Main {

    private Main() {}

    /** Package-private as all of this package: the launcher does not mind. */
    public static void main(String[] args) {
        Logging.install();
        System.exit(run(Arguments.of(args)));
    }

    static int run(Arguments arguments) {
        try {
            return new Main().dispatch(arguments);
        } catch (Failure e) {
            return failed(e.code, e, e.getMessage());
        } catch (IllegalArgumentException e) {
            return failed(Failure.USAGE, e, e.getMessage());
        } catch (LockStoreException e) {
            return failed(Failure.UNAVAILABLE, e, e.getMessage());
        } catch (RuntimeException | LinkageError | OutOfMemoryError e) {
            return failed(Failure.INTERNAL, e, "internal error: " + e + "; MORTISE_DEBUG=1 shows where");
        }
    }

    private static int failed(int code, Throwable e, @Nullable String message) {
        Text.complain(message == null ? e.toString() : message);
        if ("1".equals(System.getenv("MORTISE_DEBUG"))) {
            e.printStackTrace();
        }
        return code;
    }

    private int dispatch(Arguments arguments) throws Failure {
        // What follows is not ours to read; picocli would.
        int dashes = arguments.indexOfDashes();
        int end = dashes < 0 ? arguments.count() : dashes;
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
            // Without the cause, which quotes the arguments.
            throw new Failure(Failure.USAGE, Commands.explain(e));
        }
        if (parsed.isUsageHelpRequested()
                || (parsed.hasSubcommand() && parsed.subcommand().isUsageHelpRequested())) {
            CommandLine asked =
                    parsed.hasSubcommand() ? parsed.subcommand().commandSpec().commandLine() : line;
            asked.usage(System.out);
            return 0;
        }
        if (parsed.isVersionHelpRequested()) {
            System.out.println("mortise " + version());
            return 0;
        }
        if (!parsed.hasSubcommand()) {
            throw new Failure(
                    Failure.USAGE,
                    "say what to do: run, status, stores, tck, prune, init or replace; see mortise --help");
        }
        ParseResult command = parsed.subcommand();
        String verb = command.commandSpec().name();
        if (end + 1 < arguments.count() && !verb.equals("run") && !verb.equals("status")) {
            throw new Failure(Failure.USAGE, "mortise " + verb + " takes nothing after --; remove the dashes");
        }
        return switch (verb) {
            case "run" -> RunOptions.read(command, arguments, dashes).call();
            case "status" -> status(command, arguments, dashes);
            case "init", "replace" -> administer(verb, command);
            case "prune" -> prune(command);
            case "tck" -> tck(command);
            default -> stores();
        };
    }

    private int status(ParseResult parsed, Arguments arguments, int dashes) throws Failure {
        String name = parsed.matchedPositionalValue(0, null);
        if (name == null && dashes >= 0 && arguments.count() == dashes + 2) {
            name = arguments.text(dashes + 1);
        } else if (dashes >= 0 || name == null) {
            throw new Failure(Failure.USAGE, "name one lock: mortise status NAME");
        }
        Store store =
                Store.of(parsed.matchedOptionValue("--store", null), parsed).withEnvironmentLogin();
        try (LockClient client = LockClient.builder(
                        store.isDefault ? store.uri : StoreFiles.existing(store.uri), store.options)
                .build()) {
            Optional<Holder> holder = client.holder(name);
            if (holder.isPresent()) {
                Holder h = holder.get();
                System.out.println(Text.quoted(name) + " is held by " + Text.visible(h.owner()) + ", token " + h.token()
                        + ", for " + seconds(h.rest()) + " s unless renewed");
            } else {
                System.out.println(Text.quoted(name) + " is free");
            }
        }
        return 0;
    }

    private static int prune(ParseResult parsed) throws Failure {
        Option<Duration> option = Option.duration("--older-than", "1d", "");
        Duration age = option.parse(parsed.matchedOptionValue(option.name(), option.fallback()));
        Store store =
                Store.of(parsed.matchedOptionValue("--store", null), parsed).withEnvironmentLogin();
        long rows = JdbcLocks.prune(StoreFiles.existing(store.uri), store.options, age);
        System.out.println("deleted " + rows + (rows == 1 ? " row" : " rows"));
        return 0;
    }

    private int administer(String verb, ParseResult parsed) throws Failure {
        String uri = parsed.matchedPositionalValue(0, null);
        if (uri == null) {
            throw new Failure(
                    Failure.USAGE, "name the servers: mortise " + verb + " redlock://HOST:PORT,HOST:PORT,HOST:PORT");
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

    private static String seconds(Duration d) {
        return d.toSeconds() + "." + d.toMillisPart() / 100;
    }

    private int stores() {
        Providers providers = Providers.find();
        PrintStream out = System.out;
        Map<String, BackendProvider> byScheme = new TreeMap<>();
        for (BackendProvider provider : providers.loaded()) {
            for (String scheme : provider.schemes().keySet()) {
                byScheme.put(scheme, provider);
            }
        }
        byScheme.forEach((scheme, provider) -> {
            out.println(scheme);
            Guarantees promised = provider.schemes().get(scheme);
            if (promised != null) {
                out.println("  " + promised);
            }
            for (Option<?> option : provider.options()) {
                out.println("  -o " + option);
            }
        });
        out.println("every store");
        ClientOptions.ALL.forEach(option -> out.println("  -o " + option));
        out.println("  -o user, password, password-file: the login, where the store has one.");
        if (byScheme.isEmpty()) {
            out.println("none: put a module such as lock-jdbc on the class path");
        }
        for (String failed : providers.failed()) {
            Text.complain("cannot be loaded: " + failed);
        }
        return 0;
    }

    /** As Maven has written it into the jar. */
    private static String version() {
        Properties properties = new Properties();
        try (InputStream in = Main.class.getResourceAsStream("/META-INF/maven/dev.mortise/lock-cli/pom.properties")) {
            if (in != null) {
                properties.load(in);
            }
        } catch (IOException e) {
            // As if it were not there.
        }
        return properties.getProperty("version", "(not from a jar)");
    }
}
