package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.DistributedLock;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Slow;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A clean shutdown sends other errors than the kill of rule 8.1. */
@Slow("rule 8.1, with SERVER_KILLED")
class CleanRestartTest {
    @ParameterizedTest
    @ValueSource(strings = {"advisory", "table"})
    void postgres(String strategy) throws Exception {
        try (PostgresServer server = new PostgresServer()) {
            assertWaitersSurvive(server.url() + "?user=test&strategy=" + strategy, server::stop, server);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"advisory", "table"})
    void mariaDb(String strategy) throws Exception {
        try (MariaDbServer server = new MariaDbServer()) {
            assertWaitersSurvive(server.url("test") + "?user=test&strategy=" + strategy, server::stop, server);
        }
    }

    @Test
    void h2() throws Exception {
        try (H2Server server = new H2Server(Map.of())) {
            assertWaitersSurvive(
                    "jdbc:h2:tcp://127.0.0.1:" + server.port() + "/db?strategy=table;USER=sa", server::stop, server);
        }
    }

    private static void assertWaitersSurvive(String url, Runnable stop, DatabaseServer server) throws Exception {
        // A new H2 server can need more than the default 3 s to create its database on a busy machine.
        Map<String, String> options = Map.of("call-timeout", "15s", "lease", "60s");
        try (LockClient holder = LockClient.connect(url, options);
                LockClient client = LockClient.connect(url, options)) {
            Lease held = holder.lock("x").acquire();
            DistributedLock lock = client.lock("x");
            List<FutureTask<Long>> waits = Stream.generate(() -> new FutureTask<>(() -> lock.call(Lease::token)))
                    .limit(20)
                    .toList();
            waits.forEach(wait -> new Thread(wait).start());
            assertThat(lock.tryAcquire(Duration.ofMillis(500))).isEmpty();
            stop.run();
            assertThatThrownBy(() -> lock.tryAcquire(Duration.ofSeconds(1))).isInstanceOf(LockStoreException.class);
            server.start();
            held.close();
            for (Future<Long> wait : waits) {
                assertThat(wait.get(60, TimeUnit.SECONDS)).isGreaterThan(held.token());
            }
        }
    }
}
