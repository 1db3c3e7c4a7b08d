package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.internal.concurrent.Threads;
import dev.mortise.lock.jdbc.TestStore.Kind;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** A user's connection limit is an outage like any other. */
@Thorough
@ExtendWith(QuietLog.class)
class ConnectionLimitTest {
    private static final int CALLERS = 20;

    @AutoClose
    private final Resources resources = new Resources();

    private final List<Thread> callers = new ArrayList<>();
    private final List<Throwable> failures = new CopyOnWriteArrayList<>();
    private Connection only;

    static Stream<Kind> kinds() {
        return Kind.matching("(POSTGRESQL|MARIADB|MYSQL).*");
    }

    /** Returns a client that has lost its connections, while the test has the only one that its user may open. */
    private LockClient lockedOut(Kind kind, String callTimeout, String outageLimit) throws SQLException {
        ServerStore store = (ServerStore) resources.add(kind.open(Path.of("unused")));
        store.client().close();
        String user = store instanceof PostgresStore postgres ? postgres.role(false) : ((MariaDbStore) store).user("");
        store.change("GRANT SELECT, INSERT, UPDATE ON mortise_lock TO " + user);
        LockClient client = resources.add(LockClient.connect(
                store.url(),
                store.options(Map.of(
                        "user",
                        user,
                        "password",
                        user,
                        "lease",
                        "10m",
                        "call-timeout",
                        callTimeout,
                        "outage-limit",
                        outageLimit))));
        if (store instanceof PostgresStore postgres) {
            postgres.server.sql(
                    "ALTER ROLE " + user + " CONNECTION LIMIT 1",
                    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '" + user + "'");
        } else {
            MariaDbServer server = ((MariaDbStore) store).server;
            server.sql("ALTER USER " + user + " WITH MAX_USER_CONNECTIONS 1");
            server.rows("SELECT ID FROM information_schema.PROCESSLIST WHERE USER = '" + user + "'")
                    .forEach(row -> server.sql("KILL " + row.get(0)));
        }
        only = resources.add(await().ignoreExceptions()
                .until(() -> DriverManager.getConnection(store.url(), user, user), Objects::nonNull));
        return client;
    }

    private void startCallers(LockClient client) {
        for (int i = 0; i < CALLERS; i++) {
            String name = "n" + i;
            callers.add(Threads.start(
                    "caller",
                    () -> failures.add(catchThrowable(() -> client.lock(name).run(lease -> {})))));
        }
    }

    @ParameterizedTest
    @MethodSource("kinds")
    void callsEndAtTheOutageLimitAndNameTheCause(Kind kind) throws Exception {
        LockClient client = lockedOut(kind, "2s", "1s");
        startCallers(client);

        await().atMost(Duration.ofSeconds(20)).until(() -> failures.size() == CALLERS);
        assertThat(failures)
                .hasOnlyElementsOfType(LockStoreException.class)
                .anyMatch(e -> e.getMessage().contains("no connection left"));

        only.close();
        await().atMost(Duration.ofSeconds(30))
                .ignoreException(LockStoreException.class)
                .untilAsserted(() -> client.lock("later").run(lease -> {}));
    }

    @ParameterizedTest
    @MethodSource("kinds")
    void anInterruptEndsACallLongBeforeItsTimeout(Kind kind) throws Exception {
        startCallers(lockedOut(kind, "20s", "10m"));
        await().during(Duration.ofMillis(700)).until(failures::isEmpty);

        callers.forEach(Thread::interrupt);

        await().until(() -> failures.size() == CALLERS);
        assertThat(failures).hasOnlyElementsOfType(InterruptedException.class);
    }
}
