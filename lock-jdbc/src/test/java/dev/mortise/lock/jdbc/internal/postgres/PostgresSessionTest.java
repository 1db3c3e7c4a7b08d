package dev.mortise.lock.jdbc.internal.postgres;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LogLines;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.jdbc.internal.connection.ConnectionSource;
import dev.mortise.lock.jdbc.internal.connection.Drivers;
import dev.mortise.lock.jdbc.internal.connection.SqlErrors;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.postgresql.core.BaseConnection;
import org.postgresql.core.QueryExecutor;

@ExtendWith(QuietLog.class)
class PostgresSessionTest {
    private final Set<String> called = ConcurrentHashMap.newKeySet();

    /** Any method without a result throws. */
    private <T> T stub(Class<T> type, Map<String, Object> results) {
        return type.cast(Proxy.newProxyInstance(
                type.getClassLoader(), new Class<?>[] {type}, (proxy, method, arguments) -> {
                    called.add(method.getName());
                    return Optional.ofNullable(results.get(method.getName())).orElseThrow(SQLException::new);
                }));
    }

    private List<String> warningsOfTwoSessions(Map<String, Object> connection) {
        ConnectionSource source = stub(ConnectionSource.class, Map.of("store", "db", "ownsConnections", false));
        SqlErrors errors = stub(SqlErrors.class, Map.of());
        AtomicBoolean warned = new AtomicBoolean();
        try (LogLines log = new LogLines()) {
            for (int i = 0; i < 2; i++) {
                new PostgresSession(
                                stub(Connection.class, connection),
                                source,
                                errors,
                                false,
                                warned,
                                new PostgresStalledCommits(errors))
                        .abandoned();
            }
            return log.containing("query executor");
        }
    }

    @Test
    void aHiddenDriverCausesOneWarning() {
        assertThat(warningsOfTwoSessions(Map.of("isClosed", false)))
                .singleElement()
                .asString()
                .startsWith("WARNING db: ");
    }

    @Test
    void aClosedConnectionCausesNone() {
        assertThat(warningsOfTwoSessions(Map.of("isClosed", true))).isEmpty();
    }

    @Test
    void theSupportedDriverCancelsWithoutAWarning() {
        BaseConnection driver =
                stub(BaseConnection.class, Map.of("getQueryExecutor", stub(QueryExecutor.class, Map.of())));
        assertThat(warningsOfTwoSessions(Map.of("isClosed", false, "unwrap", driver)))
                .isEmpty();
        await().until(() -> called.contains("sendQueryCancel"));
    }

    @Test
    void aMethodThatTheDriverLacksIsDetected() {
        assertThat(Drivers.has(QueryExecutor.class.getName(), "renamed")).isFalse();
    }
}
