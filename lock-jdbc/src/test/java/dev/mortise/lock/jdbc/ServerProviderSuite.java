package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.CALL_TIMEOUT;
import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.context;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Connecting and its errors, as far as they are the same for every server with user accounts. */
abstract class ServerProviderSuite<S extends ServerStore> extends StoreSuite<S> {
    ServerProviderSuite(S store) {
        this.store = store;
    }

    /** Creates a user who may create and use the lock table, and whose password is the user name. */
    abstract String createUser();

    /** Returns a part of the message for a login without a password. */
    abstract String missingPasswordMessage();

    LockBackend open(String url, Map<String, String> options) {
        return store.provider().open(StoreUri.parse(url, options), context(CALL_TIMEOUT));
    }

    static String stackTrace(Throwable e) {
        StringWriter out = new StringWriter();
        e.printStackTrace(new PrintWriter(out));
        return out.toString();
    }

    /** A URL and options lead to a working {@link LockClient}. */
    @ParameterizedTest
    @ValueSource(strings = {"table", "advisory"})
    void connects(String strategy) throws Exception {
        String user = createUser();
        Map<String, String> options = store.options(
                Map.of("strategy", strategy, "user", user, "password", user, "call-timeout", "10s", "lease", "60s"));
        try (LockClient locks = LockClient.connect(store.url(), options)) {
            assertThat(locks.lock("n").tryRun(lease -> {
                        assertThat(lease.token()).isPositive();
                        assertThat(locks.holder("n")).isPresent();
                    }))
                    .isTrue();
            assertThat(locks.holder("n")).isEmpty();
        }
    }

    /** A refused login gives one message, and neither it nor its causes reveal the user or the password. */
    @Test
    @Thorough
    void wrongPassword() {
        String user = createUser();
        for (Map<String, String> options : List.of(
                Map.of("user", user, "password", "s3cret"),
                Map.of("user", "mallory", "password", "s3cret"),
                Map.of("user", user))) {
            assertThatThrownBy(() -> store.provider().open(store.uri(options), context(CALL_TIMEOUT)))
                    .isInstanceOfSatisfying(
                            LockStoreException.class,
                            e -> assertThat(e.mayHaveTakenEffect()).isFalse())
                    .hasMessageContaining(
                            options.containsKey("password") ? "does not accept this user" : missingPasswordMessage())
                    .hasMessageContaining("password-file")
                    .satisfies(e -> assertThat(stackTrace(e))
                            .doesNotContain("s3cret", "mallory", "\"" + user + "\"", "'" + user + "'"));
        }
    }

    /** Connecting to a server that never responds fails after the call timeout. */
    @Test
    @Thorough
    void silentServer() throws IOException {
        Duration callTimeout = Duration.ofMillis(400);
        try (ServerSocket silent = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            String url = store.url().replace(":" + store.port + "/", ":" + silent.getLocalPort() + "/");
            StoreUri uri = StoreUri.parse(url, Map.of("strategy", "table", "user", "u"));
            Stopwatch watch = Stopwatch.start();
            assertThatThrownBy(() -> store.provider().open(uri, context(callTimeout)))
                    .isInstanceOf(LockStoreException.class)
                    .satisfies(e -> {
                        Matcher waited = Pattern.compile("did not answer within (\\d+) ms")
                                .matcher(e.getMessage());
                        assertThat(waited.find()).as(e.getMessage()).isTrue();
                        assertThat(Long.parseLong(waited.group(1))).isLessThanOrEqualTo(callTimeout.toMillis());
                    });
            // The server stays silent, so retries without a deadline would not end.
            watch.assertWithin(callTimeout);
            assertThat(watch.elapsed()).isGreaterThan(callTimeout.minusMillis(10));
        }
    }

    /** A table with other columns is refused, and so is a table that is dropped while it is in use. */
    @Test
    void otherTables() throws SQLException {
        store.change("CREATE TABLE mortise_lock (name varchar(9) PRIMARY KEY, until timestamp)");
        assertThatThrownBy(() -> store.client())
                .isInstanceOf(LockStoreException.class)
                .hasMessageContaining("format 1");
        store.change("DROP TABLE mortise_lock");
        LockBackend client = store.client();
        granted(client, claim("n"));
        store.change("DROP TABLE mortise_lock");
        for (int i = 0; i < 3; i++) {
            assertThatThrownBy(() -> granted(client, claim("n")))
                    .isInstanceOf(LockStoreException.class)
                    .hasMessageContaining("dropped");
        }
    }
}
