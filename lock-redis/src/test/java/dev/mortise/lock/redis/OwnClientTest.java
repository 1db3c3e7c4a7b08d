package dev.mortise.lock.redis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.TcpProxy;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import redis.clients.jedis.CommandArguments;
import redis.clients.jedis.Connection;
import redis.clients.jedis.ConnectionPoolConfig;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.exceptions.JedisConnectionException;
import redis.clients.jedis.providers.ConnectionProvider;

/** The application's own Jedis client stays usable, whatever happens to the backend that borrows from it. */
@ExtendWith(QuietLog.class)
class OwnClientTest {
    private static final Duration SHORT_TIMEOUT = Duration.ofSeconds(1);

    private RedisServer server;
    private TcpProxy network;

    @BeforeEach
    void start() throws Exception {
        server = new RedisServer();
        network = new TcpProxy(server.port());
    }

    @AfterEach
    void stop() {
        network.close();
        server.close();
    }

    private RedisClient client(int connections, Duration patience) {
        ConnectionPoolConfig config = new ConnectionPoolConfig();
        config.setMaxTotal(connections);
        config.setMaxIdle(connections);
        config.setMaxWait(patience);
        return RedisClient.builder()
                .hostAndPort("127.0.0.1", network.port())
                .clientConfig(
                        DefaultJedisClientConfig.builder().timeoutMillis(30_000).build())
                .poolConfig(config)
                .build();
    }

    private static LockBackend over(RedisClient client) {
        return over(client, RedisStore.CALL_TIMEOUT);
    }

    private static LockBackend over(RedisClient client, Duration callTimeout) {
        return RedisLocks.over(client, StoredLayout.PREFIX, BackendContext.of(System::nanoTime, callTimeout));
    }

    private static Claim claim(String name) {
        return ScriptsTest.claim(name);
    }

    private static long threads() {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(t -> t.getName().startsWith("mortise-redis-connect"))
                .count();
    }

    /**
     * No thread waits for a connection after its call has ended, so a returned connection is available to the
     * application.
     */
    @Test
    @Thorough
    void anExhaustedPoolIsNotDrained() throws Exception {
        try (RedisClient client = client(1, Duration.ofSeconds(-1));
                LockBackend backend = over(client, SHORT_TIMEOUT)) {
            Grant held = backend.acquire(claim("a"), Duration.ZERO).grant().orElseThrow();
            Connection taken = client.getPool().getResource();
            for (int i = 0; i < 3; i++) {
                assertThatThrownBy(() -> backend.acquire(claim("a"), Duration.ZERO))
                        .isInstanceOf(LockStoreException.class)
                        .hasMessageContaining("the pool of the application's client")
                        .hasMessageContaining("maxTotal")
                        .satisfies(e -> assertThat(((LockStoreException) e).mayHaveTakenEffect())
                                .isFalse());
                assertThatThrownBy(() -> backend.renew(List.of(held)))
                        .isInstanceOf(LockStoreException.class)
                        .hasMessageContaining("the pool of the application's client");
            }
            // The failed calls have not left a waiting thread each.
            await().atMost(Duration.ofSeconds(20)).until(() -> client.getPool().getNumWaiters() == 0);
            assertThat(threads()).isLessThan(6);
            taken.close();
            assertThat(client.getPool().getNumActive()).isZero();
            assertThat(client.ping()).isEqualTo("PONG");
            assertThat(backend.renew(List.of(held)).live()).hasSize(1);
            assertThat(backend.release(held.claim())).isTrue();
        }
    }

    /** A connection that arrives after its call has timed out goes back to the pool. */
    @Test
    @Thorough
    void aConnectionThatComesTooLateIsGivenBack() throws Exception {
        try (RedisClient client = client(8, Duration.ofSeconds(10))) {
            Semaphore slow = new Semaphore(1_000);
            ConnectionProvider provider = new ConnectionProvider() {
                @Override
                public Connection getConnection() {
                    slow.acquireUninterruptibly();
                    return client.getPool().getResource();
                }

                @Override
                public Connection getConnection(CommandArguments arguments) {
                    return getConnection();
                }

                @Override
                public void close() {}
            };
            try (LockBackend backend = RedisLocks.over(
                    provider, StoredLayout.PREFIX, BackendContext.of(System::nanoTime, SHORT_TIMEOUT))) {
                int permits = slow.drainPermits();
                for (int i = 0; i < 3; i++) {
                    assertThatThrownBy(() -> backend.acquire(claim("a"), Duration.ZERO))
                            .isInstanceOf(LockStoreException.class);
                }
                slow.release(permits);
                await().atMost(Duration.ofSeconds(20)).until(() -> !slow.hasQueuedThreads());
                await().atMost(Duration.ofSeconds(20))
                        .until(() -> client.getPool().getBorrowedCount() > 3
                                && client.getPool().getNumActive() == 0);
                assertThat(client.getPool().getDestroyedCount()).isZero();
            }
        }
    }

    /** When a retry times out, the message also gives the failure that caused the retry. */
    @Test
    void timeoutOfARetryReportsTheFirstFailure() throws Exception {
        try (RedisClient client = client(8, Duration.ofSeconds(10))) {
            AtomicInteger borrowed = new AtomicInteger(-1_000);
            Semaphore slow = new Semaphore(0);
            ConnectionProvider provider = new ConnectionProvider() {
                @Override
                public Connection getConnection() {
                    int number = borrowed.incrementAndGet();
                    if (number == 1) {
                        throw new JedisConnectionException("the reason");
                    }
                    if (number > 1) {
                        slow.acquireUninterruptibly();
                    }
                    return client.getPool().getResource();
                }

                @Override
                public Connection getConnection(CommandArguments arguments) {
                    return getConnection();
                }

                @Override
                public void close() {}
            };
            try (LockBackend backend = RedisLocks.over(
                    provider, StoredLayout.PREFIX, BackendContext.of(System::nanoTime, SHORT_TIMEOUT))) {
                borrowed.set(0);
                LockStoreException e = catchThrowableOfType(
                        LockStoreException.class, () -> backend.acquire(claim("a"), Duration.ZERO));
                slow.release(1_000);
                assertThat(e.getMessage()).contains("no connection in time; before that: ", "the reason");
                assertThat(e.mayHaveTakenEffect()).isFalse();
            }
        }
    }

    /** The pool's own wait limit applies if it is shorter than the call timeout. */
    @Test
    void shorterWaitLimitOfThePoolApplies() throws Exception {
        try (RedisClient client = client(1, Duration.ZERO);
                LockBackend backend = over(client)) {
            try (Connection taken = client.getPool().getResource()) {
                LockStoreException e = catchThrowableOfType(
                        LockStoreException.class, () -> backend.acquire(claim("a"), Duration.ZERO));
                assertThat(e).hasMessageContaining("the pool of the application's client");
                assertThat(taken.isConnected()).isTrue();
            }
            assertThat(backend.acquire(claim("a"), Duration.ZERO).grant()).isPresent();
        }
    }

    /** Jedis may resend a command after a lost response, but the backend must not resend an acquire. */
    @Test
    void nothingIsSentTwice() throws Exception {
        try (RedisClient client = client(4, Duration.ofSeconds(-1));
                LockBackend backend = over(client)) {
            Claim before = claim("before");
            assertThat(backend.acquire(before, Duration.ZERO).grant()).isPresent();
            server.ask("CONFIG", "RESETSTAT");
            network.loseReplyTo(request -> request.contains("EVALSHA"));
            Claim claim = claim("a");
            LockStoreException e =
                    catchThrowableOfType(LockStoreException.class, () -> backend.acquire(claim, Duration.ZERO));
            assertThat(e).isNotNull();
            assertThat(e.mayHaveTakenEffect()).isTrue();
            assertThat(server.calls()).containsEntry("evalsha", 1L);
            network.heal();
            assertThat(backend.release(claim)).isTrue();
            // The connection that lost its response was returned to the pool as broken.
            await().until(() -> client.getPool().getNumActive() == 0);
            for (int i = 0; i < 8; i++) {
                assertThat(client.ping()).isEqualTo("PONG");
            }
        }
    }

    @Test
    void applicationsClientIsNotClosed() throws Exception {
        try (RedisClient client = client(4, Duration.ofSeconds(-1))) {
            for (int i = 0; i < 3; i++) {
                try (LockBackend backend = over(client)) {
                    Grant held =
                            backend.acquire(claim("a"), Duration.ZERO).grant().orElseThrow();
                    // A waiter makes the backend borrow a connection for notifications, which the close must return.
                    assertThat(backend.acquire(claim("a"), Duration.ofMillis(50))
                                    .grant())
                            .isEmpty();
                    assertThat(backend.release(held.claim())).isTrue();
                }
                await().atMost(Duration.ofSeconds(10))
                        .until(() -> client.getPool().getNumActive() == 0);
                assertThat(client.ping()).isEqualTo("PONG");
            }
            assertThat(client.getPool().isClosed()).isFalse();
        }
    }

    /** If the application has closed its client, the error says so instead of blaming the server. */
    @Test
    void closedClientIsReported() throws Exception {
        RedisClient client = client(4, Duration.ofSeconds(-1));
        try (LockBackend backend = over(client)) {
            client.close();
            LockStoreException e =
                    catchThrowableOfType(LockStoreException.class, () -> backend.acquire(claim("a"), Duration.ZERO));
            assertThat(e).hasMessageContaining("the application's client").hasMessageContaining("not open");
            assertThat(e.mayHaveTakenEffect()).isFalse();
        }
    }

    /** After a restart, the pool is full of dead connections. Each is discarded when it fails. */
    @Test
    void deadConnectionsAreThrownAway() throws Exception {
        try (RedisClient client = client(4, Duration.ofSeconds(-1));
                LockBackend backend = over(client)) {
            Connection[] some = new Connection[4];
            for (int i = 0; i < 4; i++) {
                some[i] = client.getPool().getResource();
            }
            for (Connection each : some) {
                each.close();
            }
            network.cut();
            int failures = 0;
            for (int i = 0; i < 8; i++) {
                try {
                    assertThat(backend.holder("a")).isEmpty();
                } catch (LockStoreException e) {
                    failures++;
                }
            }
            assertThat(failures).isLessThanOrEqualTo(4);
            assertThat(client.getPool().getNumActive()).isZero();
        }
    }
}
