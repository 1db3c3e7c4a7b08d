package dev.mortise.lock.shedlock;

import static java.time.Duration.ZERO;
import static java.time.Duration.ofHours;
import static java.time.Duration.ofMinutes;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.TimeSource;
import dev.mortise.lock.redis.RedisServer;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

/** What a task without {@code lockAtLeastFor} leaves on Redis. */
class RedisKeysTest {
    @AutoClose
    private final RedisServer server = new RedisServer();

    private final String uri = "redis://127.0.0.1:" + server.port();

    @AutoClose
    private final LockClient client = LockClient.connect(uri);

    private final LockProvider provider = new MortiseLockProvider(client);

    private record Ahead(Duration by) implements TimeSource {
        @Override
        public long nanoTime() {
            return System.nanoTime();
        }

        @Override
        public Instant wallClock() {
            return Instant.now().plus(by);
        }

        @Override
        public void schedule(Duration delay, Runnable task) {
            CompletableFuture.delayedExecutor(delay.toNanos(), TimeUnit.NANOSECONDS)
                    .execute(task);
        }
    }

    private static boolean runs(LockProvider instance, String name) {
        Optional<SimpleLock> lock = instance.lock(new LockConfiguration(Instant.now(), name, ofMinutes(5), ZERO));
        lock.ifPresent(SimpleLock::unlock);
        return lock.isPresent();
    }

    @Test
    void everyKeyOfANameExpiresWithinAnHour() {
        for (int i = 0; i < 1000; i++) {
            assertThat(runs(provider, "order-" + UUID.randomUUID())).isTrue();
        }
        assertThat((List<?>) server.ask("KEYS", "*order-*")).isEmpty();
        assertThat((List<?>) server.ask("KEYS", "*shedlock*"))
                .hasSize(1000)
                .allSatisfy(key -> assertThat(Long.parseLong(String.valueOf(server.ask("PTTL", key.toString()))))
                        .isBetween(1L, ofHours(1).toMillis()));
    }

    @Test
    void aTaskCanRunAgainAtOnce() {
        for (int i = 0; i < 200; i++) {
            assertThat(runs(provider, "job")).isTrue();
        }
        assertThat((List<?>) server.ask("KEYS", "*shedlock*")).hasSize(1);
    }

    @Test
    void anInstanceWhoseClockIsBehindSkipsAfterTheLatestRun() {
        assertThat(runs(provider, "job")).isTrue();
        try (LockClient ahead =
                LockClient.builder(uri).time(new Ahead(ofMinutes(5))).build()) {
            assertThat(runs(new MortiseLockProvider(ahead), "job")).isTrue();
        }
        assertThat(runs(provider, "job")).isFalse();
        assertThat(runs(provider, "another")).isTrue();
    }

    /** Release 5.0.0 reads only the mark. */
    @Test
    void aNameThatHasAMarkGoesOnUsingIt() {
        client.job("job").skipFor(ZERO);
        Instant before = client.job("job").mark().orElseThrow();
        try (LockClient ahead =
                LockClient.builder(uri).time(new Ahead(ofMinutes(5))).build()) {
            assertThat(runs(new MortiseLockProvider(ahead), "job")).isTrue();
        }
        assertThat(client.job("job").mark().orElseThrow()).isAfter(before);
        assertThat((List<?>) server.ask("KEYS", "*shedlock*")).isEmpty();
    }
}
