package dev.mortise.lock.internal.config;

import dev.mortise.lock.internal.DriverSyntax;
import dev.mortise.lock.internal.KnownOptions;
import dev.mortise.lock.internal.UriText;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.Providers;
import dev.mortise.lock.spi.StoreUri;
import java.io.File;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Turns a URI and options, as a user gives them, into the {@link StoreUri} that a provider expects. It resolves other
 * spellings of a scheme, takes our options out of a JDBC URL, and reads password files. What a provider declares
 * itself always takes precedence.
 */
public final class StoreAddress {
    private static final String FILE = "-file";
    private static final Set<String> LOGIN = Set.of("user", "password");
    private static final Pattern OPTION_IN_PATH = Pattern.compile("[;&] *[\\w.-]+ *=");

    /** The start of the text of a store that only one machine can reach. */
    private static final Pattern LOCAL =
            Pattern.compile("(?i)(locks in )?(jdbc:sqlite:|sqlite |jdbc:h2:(?!tcp:|ssl:)|memory$)");

    /** Other drivers have URLs of their own syntax, which stay untouched. */
    private static final Set<String> OWN_JDBC =
            Set.of("jdbc:sqlite", "jdbc:h2", "jdbc:postgresql", "jdbc:mariadb", "jdbc:mysql");

    private static final Map<String, String> ALIASES = Map.of(
            "zk",
            "zookeeper",
            "valkey",
            "redis",
            "valkeys",
            "rediss",
            "valkey+sentinel",
            "redis+sentinel",
            "valkey+cluster",
            "redis+cluster",
            "postgres",
            "jdbc:postgresql",
            "postgresql",
            "jdbc:postgresql",
            "jdbc:postgres",
            "jdbc:postgresql",
            "mariadb",
            "jdbc:mariadb",
            "mysql",
            "jdbc:mysql");

    private final Providers providers;
    private final String text;
    private final Map<String, String> options;

    /** The secret options that may be given as a file. */
    private final Set<String> secrets = new TreeSet<>();

    private final StoreUri parsed;

    /**
     * Neither connects nor reads password files.
     *
     * @throws IllegalArgumentException if the URI cannot be read; the message shows no secret
     */
    public StoreAddress(String uri, Map<String, String> more, Providers providers) {
        this.providers = providers;
        options = new TreeMap<>(more);
        UriText given = UriText.of(uri);
        String scheme = provider(given.scheme()).isPresent()
                ? given.scheme()
                : ALIASES.getOrDefault(given.scheme(), given.scheme());
        Optional<BackendProvider> provider = provider(scheme);
        Set<String> known = knownOptions(provider.map(BackendProvider::options).orElse(List.of()));
        if (DriverSyntax.of(scheme) == DriverSyntax.MONGODB
                && provider.filter(StoreAddress::isOurs).isPresent()) {
            given = DriverSyntax.fromMongoDb(given, known);
            uri = given.text();
            options.clear();
            more.forEach((name, value) -> add(DriverSyntax.mongoDbSpelling(name, known), value));
        }
        if (OWN_JDBC.contains(scheme)) {
            requireSeparators(given, known);
            text = liftOptions(toJdbc(given, scheme), known).text();
        } else if (scheme.startsWith("jdbc:")) {
            text = uri;
        } else {
            // Another author's backend may have its own syntax for paths.
            if (provider.map(StoreAddress::isOurs).orElse(true)) {
                requireSeparators(given, known);
            }
            if (provider.isPresent()) {
                requireKnownAfterSecret(given, known);
            }
            text = scheme.equals(given.scheme())
                    ? uri
                    : withScheme(given, scheme).text();
        }
        dropRepeated(StoreUri.parse(text, Map.of()));
        parsed = StoreUri.parse(text, options);
    }

    public Providers providers() {
        return providers;
    }

    /** The store, without the secrets that are in files. */
    public StoreUri parsed() {
        return parsed;
    }

    /** Checks the options as a connect does, but reads no password file. */
    public void checkOptions() {
        List<Option<?>> own = new ArrayList<>(ClientOptions.ALL);
        secrets.forEach(secret -> own.add(Option.text(secret + FILE, "", "The file that has this secret.")));
        new KnownOptions<>(own, providers.of(parsed.scheme()).options(), Option::name, Option::parse)
                .check(parsed.options(), parsed.toString());
    }

    /** The store, with each password file replaced by its content. {@link StoreUri#currentSecret} reads it again. */
    public StoreUri withSecrets() {
        String rest = text;
        Map<String, String> all = new TreeMap<>(options);
        Map<String, Supplier<String>> sources = new TreeMap<>();
        for (String secret : secrets) {
            String option = secret + FILE;
            String file = parsed.options().get(option);
            if (file == null) {
                continue;
            }
            if (secret.equals("password")
                    ? parsed.password().isPresent()
                    : parsed.options().containsKey(secret)) {
                throw new IllegalArgumentException("both " + secret + " and " + option + " are given; remove one");
            }
            all.remove(option);
            SecretFile source = new SecretFile(option, file);
            sources.put(secret, source);
            all.put(secret, source.last());
            rest = UriText.of(rest).without(option::equals).text();
        }
        return StoreUri.parse(rest, all).withSecretSources(sources);
    }

    /** The password, and the value of each option that is declared or named as a secret. Reads the password files. */
    public List<String> secretValues() {
        StoreUri store = withSecrets();
        Stream<String> values = store.options().entrySet().stream()
                .filter(option -> isSecret(option.getKey()))
                .map(Map.Entry::getValue);
        return Stream.concat(store.password().stream(), values).toList();
    }

    /** Whether the option is declared or named as a secret. Some drivers ignore the case of a name. */
    public boolean isSecret(String name) {
        return UriText.isSecret(name)
                || provider(parsed.scheme()).map(BackendProvider::options).orElse(List.of()).stream()
                        .anyMatch(option ->
                                option.type().equals("secret") && option.name().equalsIgnoreCase(name));
    }

    private Optional<BackendProvider> provider(String scheme) {
        return providers.loaded().stream()
                .filter(each -> each.schemes().containsKey(scheme))
                .findFirst();
    }

    private Set<String> knownOptions(List<Option<?>> declared) {
        Set<String> known = new TreeSet<>(LOGIN);
        ClientOptions.ALL.forEach(option -> known.add(option.name()));
        secrets.add("password");
        for (Option<?> option : declared) {
            known.add(option.name());
            if (option.type().equals("secret")) {
                secrets.add(option.name());
            }
        }
        secrets.removeIf(secret -> known.contains(secret + FILE));
        secrets.forEach(secret -> known.add(secret + FILE));
        return known;
    }

    /** A program may repeat the store's options that an inherited {@code MORTISE_STORE} already has. */
    private void dropRepeated(StoreUri alone) {
        alone.options().forEach(options::remove);
        alone.user().ifPresent(user -> options.remove("user", user));
        alone.password().ifPresent(password -> options.remove("password", password));
    }

    /** An option behind a wrong separator would become part of the path, and so name another store. */
    private static void requireSeparators(UriText uri, Set<String> known) {
        uri.requireSecretsInPlace();
        String afterLogin = uri.base().substring(uri.base().lastIndexOf('@') + 1);
        boolean inPath = OPTION_IN_PATH.matcher(afterLogin).find() && !isExistingSqliteFile(uri);
        boolean inSettings = known.stream().anyMatch(name -> DriverSyntax.isAmongH2Settings(uri.settings(), name));
        if (inPath || inSettings) {
            throw UriText.invalid(
                    "an option follows a wrong separator; write ?name=value&name=value directly after the path");
        }
    }

    /** An existing file may be a store in use, even if its name looks like a misplaced option. */
    private static boolean isExistingSqliteFile(UriText uri) {
        return uri.scheme().equals("jdbc:sqlite") && new File(uri.base().substring("jdbc:sqlite:".length())).isFile();
    }

    private static boolean isOurs(BackendProvider provider) {
        return provider.getClass().getName().startsWith("dev.mortise.lock.");
    }

    /** The usual error would name the option, which may be the rest of a password. */
    private static void requireKnownAfterSecret(UriText uri, Set<String> known) {
        if (!uri.names().stream()
                .dropWhile(name -> !UriText.isSecret(name))
                .skip(1)
                .allMatch(known::contains)) {
            throw UriText.invalid("an unknown option follows a password, in which & must be written %26; known: "
                    + String.join(", ", known));
        }
    }

    private static UriText withScheme(UriText uri, String scheme) {
        return uri.withBase(scheme + uri.base().substring(uri.scheme().length()));
    }

    /** Converts {@code postgres://user:password@host/database}, whose login a driver does not take in that place. */
    private UriText toJdbc(UriText uri, String scheme) {
        if (uri.scheme().startsWith("jdbc:")) {
            return withScheme(uri, scheme);
        }
        if (!uri.base().contains("@") && uri.names().stream().anyMatch(name -> name.contains("@"))) {
            throw UriText.invalid("in a password, the character ? must be written %3F");
        }
        StoreUri address = StoreUri.parse(uri.base(), Map.of());
        address.user().ifPresent(user -> add("user", user));
        address.password().ifPresent(password -> add("password", password));

        String hosts = address.hosts().stream().map(StoreUri.Host::toString).collect(Collectors.joining(","));
        int path = uri.base().indexOf('/', uri.scheme().length() + "://".length());
        return uri.withBase(
                scheme + "://" + hosts + (path < 0 ? "/" : uri.base().substring(path)));
    }

    /** Whether only one machine can reach the chosen store, unlike another of these. Each is the text of a URI or client. */
    public static boolean isLocalBesideShared(String chosen, Stream<String> all) {
        return LOCAL.matcher(chosen).lookingAt()
                && !all.allMatch(each -> LOCAL.matcher(each).lookingAt());
    }

    /** The login stays in the URL, because each driver decodes it in its own way. */
    private UriText liftOptions(UriText url, Set<String> known) {
        List<String> ours = url.names().stream()
                .filter(name -> known.contains(name) && !LOGIN.contains(name))
                .toList();
        ours.forEach(name -> add(name, url.get(name).orElseThrow()));
        return url.without(ours::contains);
    }

    private void add(String name, String value) {
        String before = options.putIfAbsent(name, value);
        if (before != null && !before.equals(value)) {
            throw UriText.invalid("option " + name + " is given twice");
        }
    }
}
