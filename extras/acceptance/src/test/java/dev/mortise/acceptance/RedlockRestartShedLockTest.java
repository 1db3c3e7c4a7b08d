package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LogLines;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.redlock.RedlockLocks;
import dev.mortise.lock.shedlock.MortiseLockProvider;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** ShedLock tasks end while one of three servers is away, which returns with its data. */
@Thorough
@ExtendWith(QuietLog.class)
class RedlockRestartShedLockTest {
    private static final Duration LONG_WAIT = Duration.ofMinutes(1);

    @AutoClose
    private final RedisServer first = new RedisServer();

    @AutoClose
    private final RedisServer second = new RedisServer();

    @AutoClose
    private final RedisServer away = new RedisServer("--appendonly", "yes", "--appendfsync", "always");

    private final String uri =
            "redlock://127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d".formatted(first.port(), second.port(), away.port());

    @BeforeEach
    void initialise() {
        RedlockLocks.initialise(uri, Map.of());
    }

    private static Optional<SimpleLock> lock(LockProvider provider, String name) {
        return provider.lock(new LockConfiguration(Instant.now(), name, Duration.ofHours(1), Duration.ZERO));
    }

    private static Object markIn(RedisServer server) {
        List<?> keys = (List<?>) server.ask("KEYS", "*report#running*");
        assertThat(keys).hasSize(1);
        return server.ask("GET", String.valueOf(keys.getFirst()));
    }

    private long scriptCalls() {
        Map<String, Long> calls = first.calls();
        return calls.getOrDefault("evalsha", 0L) + calls.getOrDefault("eval", 0L);
    }

    @Test
    void anotherInstanceRunsTheNextFiring() {
        try (LockClient client = LockClient.connect(uri)) {
            SimpleLock running = lock(new MortiseLockProvider(client), "report").orElseThrow();
            Object mark = markIn(away);
            away.kill();
            running.unlock();
            long calls = scriptCalls();
            await().atMost(LONG_WAIT).until(() -> scriptCalls() >= calls + 2);
            away.start();
            await().atMost(LONG_WAIT).until(() -> !markIn(away).equals(mark));

            try (LockClient other = LockClient.connect(uri)) {
                lock(new MortiseLockProvider(other), "report").orElseThrow().unlock();
            }
        }
    }

    @Test
    void manyRunsCauseFewReadsAndNoWarnings() {
        try (LogLines log = new LogLines()) {
            try (LockClient client = LockClient.connect(uri)) {
                LockProvider provider = new MortiseLockProvider(client);
                away.kill();
                IntStream.range(0, 3000)
                        .forEach(i -> lock(provider, "task-" + i).orElseThrow().unlock());

                long start = System.nanoTime();
                long calls = scriptCalls();
                await().atMost(LONG_WAIT).until(() -> scriptCalls() >= calls + 100);
                assertThat(Duration.ofNanos(System.nanoTime() - start)).isGreaterThan(Duration.ofSeconds(3));
            }
            await().during(Duration.ofSeconds(3))
                    .until(() -> log.warnings("lockAtMostFor").isEmpty());
        }
    }
}
