package dev.mortise.lock.redis;

import static dev.mortise.lock.redis.ScriptsTest.claim;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import redis.clients.jedis.Connection;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisClientConfig;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.RedisProtocol;
import redis.clients.jedis.providers.SentineledConnectionProvider;
import redis.clients.jedis.util.Pool;

/** After every operation, each connection in the application's pools is as the application configured it. */
@ExtendWith(QuietLog.class)
@Thorough
class BorrowedStateTest {
    private static final Duration SOON = Duration.ofSeconds(30);
    private static final BackendContext CONTEXT = BackendContext.of(System::nanoTime, Duration.ofSeconds(2));
    private static final int TIMEOUT = 43_210;

    private record Application(AutoCloseable client, Supplier<Collection<?>> pools, LockBackend backend) {}

    private static Application application(Topology topology, JedisClientConfig config) {
        if (!topology.sentinels().isEmpty()) {
            var provider = new SentineledConnectionProvider(
                    RedisSentinels.MASTER,
                    config,
                    Set.of(address(topology.sentinels())),
                    DefaultJedisClientConfig.builder().build());
            return new Application(
                    provider,
                    () -> provider.getConnectionMap().values(),
                    RedisLocks.over(provider, StoredLayout.PREFIX, CONTEXT));
        }
        if (topology.masters().size() > 1) {
            var client = RedisClusterClient.builder()
                    .nodes(Set.of(address(topology.masters())))
                    .clientConfig(config)
                    .build();
            return new Application(
                    client,
                    () -> client.getClusterNodes().values(),
                    RedisLocks.over(client, StoredLayout.PREFIX, CONTEXT));
        }
        var client = RedisClient.builder()
                .hostAndPort(address(topology.masters()))
                .clientConfig(config)
                .build();
        return new Application(
                client, () -> List.of(client.getPool()), RedisLocks.over(client, StoredLayout.PREFIX, CONTEXT));
    }

    private static HostAndPort address(List<RedisServer> servers) {
        return new HostAndPort("127.0.0.1", servers.get(0).port());
    }

    @ParameterizedTest
    @CsvSource({"redis, 2, RESP2", "redis, 2, RESP3", "redis+sentinel, 2, RESP2", "redis+cluster, 0, RESP2"})
    void connectionsComeBackUnchanged(String scheme, int database, RedisProtocol protocol) throws Exception {
        try (Topology topology = Topology.start(scheme)) {
            Application application = application(
                    topology,
                    DefaultJedisClientConfig.builder()
                            .database(database)
                            .clientName("app")
                            .protocol(protocol)
                            .timeoutMillis(TIMEOUT)
                            .build());
            Runnable check = () -> application.pools().get().forEach(pool -> assertUnchanged((Pool<?>) pool, database));
            try (LockBackend backend = application.backend()) {
                check.run();
                Grant first = backend.acquire(claim("a"), Duration.ZERO).grant().orElseThrow();
                check.run();
                Grant held = backend.adopt(first, claim("a")).orElseThrow();
                check.run();
                List<Runnable> calls = List.of(
                        () -> backend.renew(List.of(held)),
                        () -> backend.advance(held.claim(), 0, 5),
                        () -> backend.holder("a"),
                        () -> backend.holders("", 10),
                        () -> backend.release(first.claim()));
                for (Runnable call : calls) {
                    call.run();
                    check.run();
                }
                assertThat(application.pools().get()).allMatch(pool -> ((Pool<?>) pool).getDestroyedCount() == 0);

                // The responses arrive after their calls have ended.
                topology.askMasters("CLIENT", "PAUSE", "60000", "WRITE");
                assertThatThrownBy(() -> backend.acquire(claim("b"), Duration.ZERO))
                        .isInstanceOf(LockStoreException.class);
                assertThatThrownBy(() -> backend.renew(List.of(held))).isInstanceOf(LockStoreException.class);
                topology.askMasters("CLIENT", "UNPAUSE");
                check.run();

                FutureTask<?> interrupted = new FutureTask<>(() -> backend.acquire(claim("a"), SOON));
                RedisStore.inAThread(interrupted);
                await().atMost(SOON).until(topology::hasSubscriber);
                interrupted.cancel(true);
                check.run();

                var waiter = RedisStore.waiting(backend, "a");
                await().atMost(SOON).until(topology::hasSubscriber);
                application.backend().close();
                waiter.handle((attempt, failure) -> true).get(30, TimeUnit.SECONDS);
                check.run();
                await().atMost(SOON).until(() -> !topology.hasSubscriber());
            } finally {
                application.client().close();
            }
        }
    }

    /** Borrows as many connections as the pool allows, so that all those that Mortise returned are checked. */
    private static void assertUnchanged(Pool<?> pool, int database) {
        await().pollDelay(Duration.ZERO).atMost(SOON).until(() -> pool.getNumActive() == 0);
        List<Connection> all = new ArrayList<>();
        while (all.size() < pool.getMaxTotal()) {
            Connection connection = (Connection) pool.getResource();
            all.add(connection);
            assertThat(connection.getSoTimeout()).isEqualTo(TIMEOUT);
            connection.sendCommand(Protocol.Command.ECHO, "own response");
            assertThat(connection.getBulkReply()).isEqualTo("own response");
            connection.sendCommand(Protocol.Command.CLIENT, "INFO");
            assertThat(connection.getBulkReply())
                    .contains(" name=app ", " flags=N ", " db=" + database + " ", " sub=0 ");
        }
        all.forEach(Connection::close);
    }
}
