package dev.mortise.examples.existing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.mortise.lock.Ports;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.PlainLock;
import dev.mortise.lock.tck.TckRun;
import dev.mortise.lock.tck.TcpProxy;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Callable;
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.redisson.Redisson;
import org.redisson.config.Config;
import org.springframework.data.redis.connection.RedisStandaloneConfiguration;
import org.springframework.data.redis.connection.jedis.JedisConnectionFactory;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.params.SetParams;

/** Runs the TCK against five locks on one Redis server, and writes their reports to {@code target/reports}. */
@Thorough
@Execution(ExecutionMode.CONCURRENT)
class ExistingLocksTest {
    private static final String HOST = "127.0.0.1";
    private static final int PORT = Ports.free();
    private static final ServerProcess REDIS = new ServerProcess();

    @BeforeAll
    static void startRedis() {
        REDIS.start(
                attempt -> new ProcessBuilder("redis-server", "--bind", HOST, "--port", "" + PORT, "--save", ""),
                ServerProcess.listensOn(PORT));
    }

    @AfterAll
    static void stopRedis() {
        REDIS.close();
    }

    private static TckRun.Result check(String title, Callable<PlainLock> connect) throws Exception {
        return print(
                title,
                TckRun.of(title, connect)
                        .scenarios(20)
                        .report(Path.of("target/reports", title))
                        .run());
    }

    private static TckRun.Result print(String title, TckRun.Result result) {
        System.out.printf(
                "%n%s: %d rules hold, %d broken; see %s%n%s%n",
                title,
                result.held().size(),
                result.broken().size(),
                Path.of("target/reports", title, "report.html").toAbsolutePath(),
                result.broken().values().stream()
                        .findFirst()
                        .orElse(result.overview().get(0)));
        return result;
    }

    @Test
    void plainDeleteFreesTheNextHoldersLock() throws Exception {
        TckRun.Result result = check("naive", () -> new NaiveLock(RedisClient.create(HOST, PORT)));
        assertThat(result.broken().keySet()).startsWith("2.1").contains("1.1");
        assertThat(result.broken().get("2.1"))
                .as("at most five steps")
                .containsPattern("scenario: ([^;\\n]+;){1,4}[^;\\n]+\\n");
    }

    @Test
    void checkedDelete() throws Exception {
        try (TcpProxy proxy = new TcpProxy(PORT)) {
            TckRun.Result result = TckRun.of("checked", () -> new CheckedLock(RedisClient.create(HOST, proxy.port())))
                    .through(proxy)
                    .scenarios(20)
                    .report(Path.of("target/reports/checked"))
                    .run();
            assertSound(print("checked", result));
            assertThat(result.held()).contains("7.16");
        }
    }

    @Test
    void ownerThatIsCheckedInAnEarlierRequest() throws Exception {
        try (TcpProxy proxy = new TcpProxy(PORT);
                RedisClient redis = RedisClient.create(HOST, proxy.port())) {
            PlainLock lock = (name, ttl) -> {
                String owner = UUID.randomUUID().toString();
                return Optional.ofNullable(redis.set(
                                name, owner, SetParams.setParams().nx().px(ttl.toMillis())))
                        .map(ok -> () -> {
                            if (owner.equals(redis.get(name))) {
                                redis.del(name);
                            }
                        });
            };
            TckRun.Result result = TckRun.of("two-requests", () -> lock)
                    .through(proxy)
                    .scenarios(0)
                    .report(Path.of("target/reports/two-requests"))
                    .run();
            assertThat(result.broken()).containsOnlyKeys("7.16");
            assertThat(result.broken().get("7.16")).contains("stall 2; release 0 a");
        }
    }

    @Test
    void redisson() throws Exception {
        Config config = new Config();
        config.useSingleServer().setAddress("redis://" + HOST + ":" + PORT);
        TckRun.Result result = TckRun.of("redisson", () -> new RedissonLock(Redisson.create(config)))
                .scenarios(20)
                .report(Path.of("target/reports/redisson"))
                .run();
        assertEquals(Map.of(), result.broken());
        assertSound(print("redisson", result));
    }

    /** Without {@code safeUpdate}, this provider unlocks with a plain delete. */
    @Test
    void shedLock() throws Exception {
        JedisConnectionFactory connections = new JedisConnectionFactory(new RedisStandaloneConfiguration(HOST, PORT));
        connections.start();
        try {
            assertSound(check(
                    "shedlock",
                    () -> new ShedLockLock(new RedisLockProvider.Builder(connections)
                            .safeUpdate(true)
                            .build())));
        } finally {
            connections.destroy();
        }
    }

    /** These locks break no rule, but none has a token that could stop a paused holder. */
    private static void assertSound(TckRun.Result result) {
        assertThat(result.broken()).isEmpty();
        assertThat(result.held()).contains("1.1", "2.1", "3.1").noneMatch(rule -> rule.startsWith("5."));
        assertThat(result.overview().get(0)).startsWith("limit: ").contains("overwrote that update");
    }
}
