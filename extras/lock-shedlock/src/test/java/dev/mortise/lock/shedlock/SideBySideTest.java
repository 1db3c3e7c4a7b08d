package dev.mortise.lock.shedlock;

import static java.time.Duration.ZERO;
import static java.time.Duration.ofDays;
import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.TimeSource;
import dev.mortise.lock.spi.LockBackend;
import java.lang.reflect.Proxy;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import net.javacrumbs.shedlock.core.ClockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.provider.jdbctemplate.JdbcTemplateLockProvider;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.core.PreparedStatementCreator;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;

/** Runs the same scripts on three instances of ShedLock's JDBC provider and of Mortise's, with one wall clock. */
@ExtendWith(QuietLog.class)
class SideBySideTest {
    private static final Duration LONG = ofDays(100_000);

    enum Kind {
        JDBC,
        MORTISE
    }

    /** Runs once, after the next request has been made and before it reaches the store. */
    private final AtomicReference<Runnable> meanwhile = new AtomicReference<>();

    private final InMemoryBackend store = new InMemoryBackend();
    private final List<LockClient> clients = new ArrayList<>();
    private final SingleConnectionDataSource database =
            new SingleConnectionDataSource("jdbc:h2:mem:" + UUID.randomUUID(), true);

    @BeforeEach
    void start() {
        ClockProvider.setClock(Clock.fixed(Instant.parse("2030-01-01T00:00:00Z"), ZoneOffset.UTC));
        new JdbcTemplate(database)
                .execute("CREATE TABLE shedlock (name VARCHAR(64) PRIMARY KEY, lock_until TIMESTAMP(3) WITH TIME ZONE,"
                        + " locked_at TIMESTAMP(3) WITH TIME ZONE, locked_by VARCHAR(255))");
    }

    @AfterEach
    void stop() {
        ClockProvider.setClock(Clock.systemUTC());
        clients.forEach(LockClient::close);
        database.destroy();
    }

    private static void pass(Duration time) {
        ClockProvider.setClock(Clock.fixed(ClockProvider.now().plus(time), ZoneOffset.UTC));
    }

    private void travel() {
        Optional.ofNullable(meanwhile.getAndSet(null)).ifPresent(Runnable::run);
    }

    private LockProvider instance(Kind kind) {
        if (kind == Kind.JDBC) {
            return new JdbcTemplateLockProvider(new JdbcTemplate(database) {
                @Override
                public int update(PreparedStatementCreator statement) {
                    travel();
                    return super.update(statement);
                }
            });
        }
        LockBackend distant = (LockBackend) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {LockBackend.class}, (proxy, method, arguments) -> {
                    if (method.getName().equals("advance")) {
                        travel();
                    }
                    return method.invoke(store, arguments);
                });
        LockClient client = LockClient.builder(distant).time(new ShedLockTime()).build();
        clients.add(client);
        return new MortiseLockProvider(client);
    }

    private static final class ShedLockTime implements TimeSource {
        @Override
        public long nanoTime() {
            return System.nanoTime();
        }

        @Override
        public Instant wallClock() {
            return ClockProvider.now();
        }

        @Override
        public void schedule(Duration delay, Runnable task) {
            CompletableFuture.delayedExecutor(delay.toNanos(), TimeUnit.NANOSECONDS)
                    .execute(task);
        }
    }

    private static LockConfiguration job(Duration atLeast) {
        return new LockConfiguration(ClockProvider.now(), "job", LONG, atLeast);
    }

    private static boolean runs(LockProvider provider, Duration atLeast) {
        Optional<SimpleLock> lock = provider.lock(job(atLeast));
        lock.ifPresent(SimpleLock::unlock);
        return lock.isPresent();
    }

    @ParameterizedTest
    @EnumSource
    void aCallerThatArrivesDuringARunSkipsAlthoughTheRunEndsBeforeItsRequestArrives(Kind kind) {
        LockProvider first = instance(kind);
        LockProvider second = instance(kind);
        for (Duration atLeast : List.of(ZERO, ofSeconds(1))) {
            SimpleLock running = first.lock(job(atLeast)).orElseThrow();
            pass(ofSeconds(2));
            assertThat(runs(second, atLeast)).isFalse();
            meanwhile.set(() -> {
                pass(ofMillis(5));
                running.unlock();
            });
            assertThat(runs(second, atLeast)).isFalse();
            assertThat(runs(second, atLeast)).isTrue();
        }
    }

    @ParameterizedTest
    @EnumSource
    void aCallerWhoseClockIsBehindSkipsUntilTheEndOfTheLastRun(Kind kind) {
        assertThat(runs(instance(kind), ZERO)).isTrue();
        LockProvider behind = instance(kind);
        pass(ofSeconds(-3));
        assertThat(runs(behind, ZERO)).isFalse();
        pass(ofSeconds(3));
        assertThat(runs(behind, ZERO)).isTrue();
    }

    @ParameterizedTest
    @EnumSource
    void aLongLeastHoldSkipsACallerWithAShortOne(Kind kind) {
        assertThat(runs(instance(kind), ofDays(7))).isTrue();
        LockProvider other = instance(kind);
        assertThat(runs(other, ofSeconds(1))).isFalse();
        pass(ofDays(7));
        assertThat(runs(other, ofSeconds(1))).isTrue();
    }

    @ParameterizedTest
    @EnumSource
    void bothHoldsCountFromACreationInTheFuture(Kind kind) {
        Instant later = ClockProvider.now().plus(ofDays(1));
        SimpleLock running = instance(kind)
                .lock(new LockConfiguration(later, "job", ofMillis(1), ofMillis(1)))
                .orElseThrow();
        LockProvider other = instance(kind);
        await().during(ofMillis(100)).until(() -> !runs(other, ZERO));
        running.extend(LONG, ofDays(1)).orElseThrow().unlock();
        assertThat(runs(other, ZERO)).isFalse();
    }

    @ParameterizedTest
    @EnumSource
    void theLongestHoldEndsTheLockButItsExtensionDoesNot(Kind kind) {
        ClockProvider.setClock(Clock.systemUTC());
        LockProvider first = instance(kind);
        LockProvider second = instance(kind);
        SimpleLock extended = first.lock(job(ZERO))
                .flatMap(lock -> lock.extend(ofDays(1), ZERO))
                .orElseThrow();
        assertThat(runs(second, ZERO)).isFalse();
        SimpleLock shortened = extended.extend(ofMillis(20), ZERO).orElseThrow();
        await().until(() -> runs(second, ZERO));
        assertThat(shortened.extend(LONG, ZERO)).isEmpty();
    }

    @Test
    void generatedScriptsHaveTheSameResults() {
        List<LockProvider> jdbc = List.of(instance(Kind.JDBC), instance(Kind.JDBC), instance(Kind.JDBC));
        List<LockProvider> mortise = List.of(instance(Kind.MORTISE), instance(Kind.MORTISE), instance(Kind.MORTISE));
        Instant start = ClockProvider.now();
        List<String> all = new ArrayList<>();
        for (int seed = 0; seed < 40; seed++) {
            List<String> expected = play(jdbc, seed, start);
            assertThat(play(mortise, seed, start)).as("seed %d", seed).isEqualTo(expected);
            all.addAll(expected);
        }
        assertThat(all).contains("ran", "skipped", "extended", "unlocked");
    }

    /** No extension shortens the least hold: ShedLock would honour that, and a mark never goes back. */
    private static List<String> play(List<LockProvider> instances, int seed, Instant start) {
        List<Duration> times = List.of(ZERO, ZERO, ofMillis(1), ofSeconds(1), ofSeconds(30), ofDays(1), ofDays(3));
        ClockProvider.setClock(Clock.fixed(start, ZoneOffset.UTC));
        Random random = new Random(seed);
        List<String> results = new ArrayList<>();
        SimpleLock running = null;
        Instant leastUntil = start;
        for (int step = 0; step < 60; step++) {
            Duration time = times.get(random.nextInt(times.size()));
            Instant now = ClockProvider.now();
            int action = random.nextInt(6);
            if (action < 2) {
                LockConfiguration job = new LockConfiguration(
                        now.plusSeconds(random.nextInt(4) == 0 ? 20 : 0),
                        "job-" + seed,
                        LONG,
                        random.nextInt(10) == 0 ? time.negated() : time);
                Optional<SimpleLock> lock = instances.get(random.nextInt(3)).lock(job);
                results.add(lock.isPresent() ? "ran" : "skipped");
                if (lock.isPresent()) {
                    running = lock.get();
                    leastUntil = job.getLockAtLeastUntil();
                }
            } else if (running != null && action == 2) {
                running.unlock();
                running = null;
                results.add("unlocked");
            } else if (running != null && action == 3 && !now.plus(time).isBefore(leastUntil)) {
                running = running.extend(LONG, time).orElseThrow();
                leastUntil = now.plus(time);
                results.add("extended");
            } else {
                pass(time);
            }
        }
        if (running != null) {
            running.unlock();
        }
        return results;
    }
}
