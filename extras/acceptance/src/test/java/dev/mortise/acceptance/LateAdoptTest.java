package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.jdbc.PostgresServer;
import dev.mortise.lock.mongodb.MongoServer;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.tck.TcpProxy;
import java.time.Duration;
import java.util.Map;
import java.util.ServiceLoader;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * An adopt whose response outlasts the heir's lease returns the expired grant. The kit also accepts an empty result
 * there. etcd needs several requests, so its module has its own test.
 */
@Thorough
class LateAdoptTest {
    private static final Duration LEASE = Duration.ofMillis(200);
    private static final Duration DELAY = LEASE.multipliedBy(3);

    @Test
    void onRedis() throws Exception {
        try (RedisServer server = new RedisServer()) {
            returnsTheExpiredGrant("redis://127.0.0.1:%d", Map.of(), server.port());
        }
    }

    @Test
    void onMongoDb() throws Exception {
        try (MongoServer server = new MongoServer()) {
            returnsTheExpiredGrant("mongodb://127.0.0.1:%d", Map.of(), server.port());
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"table", "advisory"})
    void onPostgres(String strategy) throws Exception {
        try (PostgresServer server = new PostgresServer()) {
            String url = server.url().replace(":" + server.port(), ":%d");
            returnsTheExpiredGrant(url, Map.of("user", "test", "strategy", strategy), server.port());
        }
    }

    private static void returnsTheExpiredGrant(String uri, Map<String, String> options, int port) throws Exception {
        try (TcpProxy network = new TcpProxy(port);
                LockBackend backend = open(StoreUri.parse(uri.formatted(network.port()), options))) {
            Grant held = backend.acquire(Holds.claim("a", Duration.ofMinutes(5)), Duration.ZERO)
                    .grant()
                    .orElseThrow();
            backend.detached(held);
            network.delayReplies(DELAY);

            Grant heir = backend.adopt(held, Holds.claim("a", LEASE)).orElseThrow();

            assertThat(Duration.ofNanos(System.nanoTime() - heir.since())).isGreaterThanOrEqualTo(DELAY);
            assertThat(heir.token()).isGreaterThan(held.token());
            network.delayReplies(Duration.ZERO);
            assertThat(backend.holder("a")).isEmpty();
        }
    }

    private static LockBackend open(StoreUri uri) {
        return ServiceLoader.load(BackendProvider.class).stream()
                .map(ServiceLoader.Provider::get)
                .filter(provider -> provider.schemes().containsKey(uri.scheme()))
                .findFirst()
                .orElseThrow()
                .open(uri, BackendContext.of(System::nanoTime, Duration.ofSeconds(30)));
    }
}
