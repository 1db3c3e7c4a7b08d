package dev.mortise.lock.mongodb;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;

import com.mongodb.ConnectionString;
import com.mongodb.MongoException;
import com.mongodb.client.MongoClient;
import com.mongodb.client.MongoClients;
import com.mongodb.client.MongoDatabase;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.StoreUri;
import java.net.URLEncoder;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Stream;

/** The driver's client for a URI. It is replaced when the password file changes. Thread-safe. */
final class UriClient implements Requests.Client {
    private static final String DRIVER = "As in MongoDB's connection string.";
    private static final Option<String> PROPERTIES = Option.secret("authMechanismProperties", DRIVER);
    private static final Option<Integer> IDLE = Option.number(
            "maxIdleTimeMS",
            1500,
            0,
            Integer.MAX_VALUE,
            "Replaces idle connections, which a firewall may have dropped.");

    /** Flags are declared as such, because the driver ignores a misspelled value and would connect without TLS. */
    private static final List<Option<?>> FOR_DRIVER = Stream.of(
                    Stream.of(PROPERTIES, IDLE),
                    options(
                            "tls ssl tlsInsecure tlsAllowInvalidHostnames directConnection",
                            name -> Option.flag(name, false, DRIVER)),
                    options("retryWrites retryReads", name -> Option.flag(name, true, DRIVER)),
                    options(
                            "replicaSet authSource authMechanism appName compressors srvServiceName minPoolSize"
                                    + " maxPoolSize maxConnecting connectTimeoutMS heartbeatFrequencyMS",
                            name -> Option.text(name, "", DRIVER)))
            .<Option<?>>flatMap(some -> some)
            .toList();

    static final List<Option<?>> OPTIONS = Stream.concat(
                    FOR_DRIVER.stream(),
                    options(
                            "w journal wtimeoutMS readPreference readConcernLevel uuidRepresentation timeoutMS"
                                    + " socketTimeoutMS serverSelectionTimeoutMS",
                            name -> Option.text(name, "", "Has no effect: locks have their own setting.")))
            .toList();

    private final StoreUri uri;
    private Optional<String> password;
    private MongoClient client;
    private boolean closed;
    private volatile MongoDatabase database;

    UriClient(StoreUri uri) {
        this.uri = uri;
        password = uri.password();
        client = connect(password);
        database = client.getDatabase(path().isEmpty() ? "mortise" : path());
    }

    private String path() {
        return uri.path().replaceFirst("/", "");
    }

    private static Stream<Option<?>> options(String names, Function<String, Option<?>> declaration) {
        return Stream.of(names.split(" ")).map(declaration);
    }

    private MongoClient connect(Optional<String> secret) {
        if (uri.user().isEmpty() && secret.isPresent()) {
            throw new IllegalArgumentException(uri + ": a password needs a user");
        }
        String login = uri.user()
                .map(user ->
                        encode(user) + secret.map(text -> ":" + encode(text)).orElse("") + "@")
                .orElse("");
        String hosts = uri.hosts().stream().map(Object::toString).collect(joining(","));
        String query = FOR_DRIVER.stream()
                .filter(option -> option.equals(IDLE) || uri.options().containsKey(option.name()))
                .map(option -> option.name() + "=" + encode(uri.get(option).toString()))
                .collect(joining("&"));
        try {
            return MongoClients.create(
                    new ConnectionString(uri.scheme() + "://" + login + hosts + "/" + encode(path()) + "?" + query));
        } catch (IllegalArgumentException | UnsupportedOperationException e) {
            // The driver's message may quote a part of the secret.
            boolean hide = uri.options().containsKey(PROPERTIES.name());
            throw new IllegalArgumentException(
                    uri + ": " + (hide ? "check " + PROPERTIES.name() + " and the other options" : Requests.brief(e)));
        } catch (MongoException e) {
            // When the client is replaced, this fails a call whose first attempt may have taken effect.
            throw LockStoreException.transientFailure(
                    uri.toString(), "open: " + Requests.brief(e), "check the host's DNS records", true, e);
        }
    }

    private static String encode(String text) {
        return URLEncoder.encode(text, UTF_8).replace("+", "%20");
    }

    @Override
    public MongoDatabase database() {
        return database;
    }

    @Override
    public synchronized boolean hasNewerLogin(MongoDatabase refused) {
        Optional<String> current = uri.currentSecret("password");
        if (!closed && !current.equals(password)) {
            MongoClient old = client;
            client = connect(current);
            database = client.getDatabase(refused.getName());
            password = current;
            old.close();
        }
        return !refused.equals(database);
    }

    @Override
    public synchronized void close() {
        closed = true;
        client.close();
    }
}
