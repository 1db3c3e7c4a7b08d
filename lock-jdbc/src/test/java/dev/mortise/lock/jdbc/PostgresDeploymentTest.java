package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.CALL_TIMEOUT;
import static dev.mortise.lock.jdbc.TestStore.acquire;
import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.context;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.jdbc.internal.postgres.PostgresUrl;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.tck.TcpProxy;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests PostgreSQL with migrations, broken networks, several hosts and PgBouncer. */
@Thorough
class PostgresDeploymentTest {
    private static final Duration HOUR = Duration.ofHours(1);

    private final PostgresServer server = PostgresServer.shared();
    private final PostgresStore store = new PostgresStore(server, "advisory");
    private final ExecutorService threads = Executors.newCachedThreadPool();

    @AfterEach
    void close() throws Exception {
        threads.shutdownNow();
        store.close();
    }

    private LockBackend open(String url, String strategy) {
        StoreUri uri = StoreUri.parse(url, store.options(Map.of("strategy", strategy)));
        return store.opened(store.provider().open(uri, context(CALL_TIMEOUT)));
    }

    private static String url(int port) {
        return "jdbc:postgresql://127.0.0.1:" + port + "/postgres";
    }

    private Future<Attempt> queue(LockBackend waiter, int place) {
        Future<Attempt> attempt = threads.submit(() -> waiter.acquire(claim("a", HOUR), HOUR));
        await().until(() ->
                store.number("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted") >= place);
        return attempt;
    }

    @Test
    void aWaiterDoesNotStallCreateIndexConcurrently() throws Exception {
        store.change("CREATE TABLE migrated (n INT)");
        LockBackend holder = store.client();
        Grant held = granted(holder, claim("a", HOUR));
        Future<Attempt> waiter = queue(store.client(), 1);
        threads.submit(() -> store.change("CREATE INDEX CONCURRENTLY ON migrated (n)"))
                .get(20, TimeUnit.SECONDS);
        assertThat(holder.release(held.claim())).isTrue();
        assertThat(waiter.get(20, TimeUnit.SECONDS).grant()).isPresent();
    }

    @Test
    void aWaiterThatIsCutOffDoesNotKeepAFreeLockFromTheNext() throws Exception {
        LockBackend holder = store.client();
        LockBackend second = store.client();
        Grant held = granted(holder, claim("a", HOUR));
        try (TcpProxy proxy = new TcpProxy(server.port())) {
            Future<Attempt> cutOff = queue(open(url(proxy.port()), "advisory"), 1);
            proxy.replies(TcpProxy.Mode.DROP);
            Future<Attempt> next = queue(second, 1);
            assertThat(holder.release(held.claim())).isTrue();
            assertThat(next.get(20, TimeUnit.SECONDS).grant()).isPresent();
            cutOff.cancel(true);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"table", "advisory"})
    void aSilentFirstHostIsSkipped(String strategy) throws Exception {
        try (TcpProxy silent = new TcpProxy(server.port())) {
            silent.requests(TcpProxy.Mode.DROP);
            String hosts = url(server.port()).replace("//", "//127.0.0.1:" + silent.port() + ",");
            granted(open(hosts + "?targetServerType=primary", strategy), claim("a"));
        }
    }

    @Test
    void theUsersConnectTimeoutCounts() {
        var url = new PostgresUrl(StoreUri.parse(url(1) + "?connectTimeout=20", Map.of()), CALL_TIMEOUT);
        assertThat(url.connectTime()).isEqualTo(Duration.ofSeconds(20));
    }

    @Test
    void optionsOfSocketFactoriesPassButMisspellingsOfOursDoNot() {
        granted(open(url(server.port()) + "?cloudSqlInstance=a:b:c", "table"), claim("a"));
        assertThatThrownBy(() -> open(url(server.port()) + "?shema=other", "table"))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("did you mean schema?");
    }

    @ParameterizedTest
    @ValueSource(strings = {"session", "transaction"})
    void strategyTableWorksBehindAnUnmodifiedPgBouncer(String mode) throws Exception {
        try (PgBouncer bouncer = new PgBouncer(server, "pool_mode = " + mode)) {
            List<LockBackend> clients = List.of(open(url(bouncer.port()), "table"), open(url(bouncer.port()), "table"));
            // Repeat beyond the driver's threshold for named statements.
            for (int i = 0; i < 16; i++) {
                LockBackend holder = clients.get(i % 2);
                Grant grant = granted(holder, claim("a"));
                assertThat(acquire(clients.get(1 - i % 2), claim("a"))).isEmpty();
                assertThat(holder.renew(List.of(grant)).live()).hasSize(1);
                assertThat(holder.release(grant.claim())).isTrue();
            }
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 3, 9})
    void eachOfSeveralHostsGetsAThirdOfTheCallTimeoutButAtLeastASecond(int seconds) {
        String hosts = url(1).replace("//", "//127.0.0.1:2,");
        var url = new PostgresUrl(StoreUri.parse(hosts, Map.of()), Duration.ofSeconds(seconds));
        // The silent host is tried twice, and then the other once.
        assertThat(url.connectTime()).isEqualTo(Duration.ofSeconds(3L * Math.max(1, seconds / 3)));
    }
}
