package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.CALL_TIMEOUT;
import static dev.mortise.lock.jdbc.TestStore.context;
import static dev.mortise.lock.jdbc.TestStore.observed;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.jdbc.internal.sql.Dialect;
import dev.mortise.lock.jdbc.internal.table.TableBackend;
import dev.mortise.lock.spi.LockBackend;
import java.lang.ref.WeakReference;
import java.nio.file.Path;
import java.sql.Connection;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** A thread that outlives a client keeps nothing of that client's pool. */
@Thorough
class ClosedPoolTest {
    /** Longer than a connection's loan. */
    private static final Duration SLOW_STATEMENT = Duration.ofMillis(200);

    static Stream<TestStore.Kind> pooled() {
        return TestStore.Kind.matching("POSTGRESQL|MARIADB|MYSQL");
    }

    @ParameterizedTest
    @MethodSource("pooled")
    void aClientWithSlowCallsIsCollectedAfterItsClose(TestStore.Kind kind) throws Exception {
        try (TestStore store = kind.open(Path.of("unused"))) {
            WeakReference<Dialect> reachableFromThePool = callSlowlyAndClose(store);
            await().until(() -> {
                System.gc();
                return reachableFromThePool.get() == null;
            });
        }
    }

    /** Also asserts that each call finds the connection of the one before it. */
    private static WeakReference<Dialect> callSlowlyAndClose(TestStore store) {
        AtomicBoolean slow = new AtomicBoolean();
        Set<Connection> used = ConcurrentHashMap.newKeySet();
        Dialect dialect = store.dialect(
                CALL_TIMEOUT,
                connection -> observed(connection, sql -> {
                    if (slow.get()) {
                        used.add(connection);
                        Deadline.after(SLOW_STATEMENT).pauseUninterruptibly(SLOW_STATEMENT.toNanos());
                    }
                }));
        try (LockBackend client = TableBackend.open(dialect, context(CALL_TIMEOUT))) {
            slow.set(true);
            for (int call = 0; call < 12; call++) {
                assertThat(client.holder("a")).isEmpty();
            }
        }
        assertThat(used).hasSize(1);
        return new WeakReference<>(dialect);
    }
}
