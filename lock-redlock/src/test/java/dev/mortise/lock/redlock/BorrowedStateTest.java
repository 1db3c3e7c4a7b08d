package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** After every operation, the application's Redisson clients are as it configured them, and get their own responses. */
@Thorough
class BorrowedStateTest {
    private static final Duration LEASE = Duration.ofSeconds(30);
    private static final int POOL = 2;

    private final Deployment three = new Deployment(3);
    private final List<RedissonClient> clients = new ArrayList<>();
    private final List<String> configurations = new ArrayList<>();
    private final Holds holds = new Holds();

    @AfterEach
    void close() {
        clients.forEach(RedissonClient::shutdown);
        three.close();
    }

    @Test
    void clientsStayUnchanged() throws Exception {
        RedlockLocks.initialise(three.direct() + "/2", Map.of());
        for (RedisServer server : three.servers) {
            Config config = new Config().setThreads(1).setNettyThreads(1);
            config.useSingleServer()
                    .setAddress("redis://127.0.0.1:" + server.port())
                    .setDatabase(2)
                    .setClientName("app")
                    .setTimeout(20_000)
                    .setRetryAttempts(0)
                    .setConnectionPoolSize(POOL)
                    .setConnectionMinimumIdleSize(POOL)
                    .setSubscriptionConnectionMinimumIdleSize(0);
            RedissonClient client = Redisson.create(config);
            clients.add(client);
            configurations.add(client.getConfig().toYAML());
        }
        try (LockBackend backend = RedlockLocks.over(clients)) {
            check();
            Hold hold = holds.sure(backend, "a", LEASE);
            check();
            List<Runnable> calls = List.of(
                    () -> backend.renew(List.of(hold.grant)),
                    () -> backend.advance(hold.grant.claim(), 0, 5),
                    () -> backend.holder("a"),
                    () -> backend.holders("", 10),
                    () -> backend.release(hold.grant.claim()));
            for (Runnable call : calls) {
                call.run();
                check();
            }
            timeOut(backend);
            unpause();
            check();
            timeOut(backend);
        }
        // The backend was closed with requests outstanding.
        unpause();
        check();
    }

    private void timeOut(LockBackend backend) {
        three.servers.forEach(server -> server.ask("CLIENT", "PAUSE", "60000", "WRITE"));
        assertThatThrownBy(() -> backend.acquire(Holds.claim("b", LEASE), Duration.ZERO))
                .isInstanceOf(LockStoreException.class);
    }

    private void unpause() {
        three.servers.forEach(server -> server.ask("CLIENT", "UNPAUSE"));
    }

    private void check() throws Exception {
        for (int i = 0; i < clients.size(); i++) {
            RedissonClient client = clients.get(i);
            RedisServer server = three.servers.get(i);
            assertThat(client.getConfig().toYAML()).isEqualTo(configurations.get(i));
            for (int request = 0; request < 2 * POOL; request++) {
                String value = UUID.randomUUID().toString();
                client.getBucket("own").set(value);
                assertThat(client.getBucket("own").get()).isEqualTo(value);
            }
            await().pollDelay(Duration.ZERO)
                    .atMost(LEASE)
                    .untilAsserted(() -> assertThat(((String) server.ask("CLIENT", "LIST"))
                                    .lines()
                                    .filter(line -> !line.contains("cmd=client|list")))
                            .hasSize(POOL)
                            .allSatisfy(
                                    line -> assertThat(line).contains(" name=app ", " flags=N ", " db=2 ", " sub=0 ")));
        }
    }
}
