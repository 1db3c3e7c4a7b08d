package dev.mortise.examples.existing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Reservation;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.ThreadLock;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.shedlock.MortiseLockProvider;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import org.springframework.data.redis.connection.RedisStandaloneConfiguration;
import org.springframework.data.redis.connection.jedis.JedisConnectionFactory;

/** The samples of {@code docs/other-libraries.md}. Generation 1 has the old lock, 2 has both, and 3 has Mortise's. */
@Thorough
@ExtendWith(QuietLog.class)
class RollingChangeTest {
    private static final Duration HOUR = Duration.ofHours(1);
    private static final int HOLDS_EACH = 50;

    private static RedisServer redis;
    private static RedissonClient redisson;
    private static JedisConnectionFactory connections;

    private final String name = UUID.randomUUID().toString();
    private final LockProvider old = new RedisLockProvider(connections);
    private final AtomicInteger inside = new AtomicInteger();
    private final AtomicInteger overlaps = new AtomicInteger();

    @AutoClose
    private final LockClient locks = LockClient.connect("redis://127.0.0.1:" + redis.port());

    @AutoClose
    private final LockClient other = LockClient.connect("redis://127.0.0.1:" + redis.port());

    @AutoClose("shutdownNow")
    private final ExecutorService threads = Executors.newCachedThreadPool();

    private final LockProvider both = new BothProviders(old, new MortiseLockProvider(locks));
    private final LockProvider mortise = new MortiseLockProvider(other);

    @BeforeAll
    static void start() {
        redis = new RedisServer();
        Config config = new Config();
        config.useSingleServer().setAddress("redis://127.0.0.1:" + redis.port());
        redisson = Redisson.create(config);
        connections = new JedisConnectionFactory(new RedisStandaloneConfiguration("127.0.0.1", redis.port()));
        connections.start();
    }

    @AfterAll
    static void stop() {
        connections.destroy();
        redisson.shutdown();
        redis.close();
    }

    private void work() {
        if (inside.incrementAndGet() > 1) {
            overlaps.incrementAndGet();
        }
        LockSupport.parkNanos(2_000_000);
        inside.decrementAndGet();
    }

    private void withRedisson(int generation) throws InterruptedException {
        if (generation == 1) {
            RLock old = redisson.getLock(name);
            old.lock();
            try {
                work();
            } finally {
                old.unlock();
            }
        } else if (generation == 2) {
            RLock old = redisson.getLock(name);
            old.lock();
            try {
                locks.lock(name).run(lease -> work());
            } finally {
                old.unlock();
            }
        } else {
            other.lock(name).run(lease -> work());
        }
    }

    private LockConfiguration job(Duration atMost, Duration atLeast) {
        return new LockConfiguration(Instant.now(), name, atMost, atLeast);
    }

    private Optional<SimpleLock> lock(LockProvider provider) {
        return provider.lock(job(HOUR, Duration.ZERO));
    }

    private void withShedLock(int generation) {
        var executor =
                new DefaultLockingTaskExecutor(List.of(old, both, mortise).get(generation - 1));
        AtomicInteger runs = new AtomicInteger();
        Runnable task = () -> {
            work();
            runs.incrementAndGet();
        };
        while (runs.get() == 0 && !threads.isShutdown()) {
            executor.executeWithLock(task, job(HOUR, Duration.ZERO));
            LockSupport.parkNanos(3_000_000);
        }
    }

    @ParameterizedTest(name = "{0}, generations {1} and {2}")
    @CsvSource({
        "Redisson, 1, 2, false", "Redisson, 2, 3, false", "Redisson, 1, 3, true",
        "ShedLock, 1, 2, false", "ShedLock, 2, 3, false", "ShedLock, 1, 3, true"
    })
    void onlyADirectChangeOverlaps(String library, int earlier, int later, boolean overlap) throws Exception {
        List<Callable<Void>> instances = Stream.of(earlier, later, earlier, later)
                .<Callable<Void>>map(generation -> () -> {
                    for (int i = 0; i < HOLDS_EACH; i++) {
                        if (library.equals("Redisson")) {
                            withRedisson(generation);
                        } else {
                            withShedLock(generation);
                        }
                    }
                    return null;
                })
                .toList();
        for (Future<Void> instance : threads.invokeAll(instances)) {
            instance.get();
        }
        assertThat(overlaps.get() > 0).as("%s overlaps", overlaps).isEqualTo(overlap);
    }

    @Test
    void mortiseLearnsOfAnIntervalOnlyFromARunWithBothProviders() {
        old.lock(job(HOUR, HOUR)).orElseThrow().unlock();
        assertThat(lock(both)).isEmpty();
        lock(mortise).orElseThrow().unlock();

        redis.ask("DEL", "job-lock:default:" + name);
        await().until(() -> both.lock(job(HOUR, HOUR)), Optional::isPresent)
                .orElseThrow()
                .unlock();
        assertThat(lock(old)).isEmpty();
        assertThat(lock(mortise)).isEmpty();
    }

    @Test
    void theOldLockIsFreedIfMortiseRefusesOrThrows() {
        SimpleLock held = lock(mortise).orElseThrow();
        assertThat(lock(both)).isEmpty();
        lock(old).orElseThrow().unlock();
        held.unlock();

        locks.close();
        assertThatThrownBy(() -> lock(both)).isInstanceOf(IllegalStateException.class);
        lock(old).orElseThrow().unlock();
    }

    @Test
    void anExtensionReachesBothLocks() {
        Duration first = Duration.ofSeconds(2);
        SimpleLock extended = both.lock(job(first, Duration.ZERO))
                .flatMap(held -> held.extend(HOUR, Duration.ZERO))
                .orElseThrow();

        await().during(first.plusMillis(500))
                .until(() -> lock(old).isEmpty() && lock(mortise).isEmpty());

        extended.unlock();
        assertThat(other.holder(name)).isEmpty();
        lock(old).orElseThrow().unlock();
    }

    @Test
    void afterAFailedExtensionTheUnlockFreesTheRemainingLock() {
        SimpleLock held = lock(both).orElseThrow();
        redis.ask("DEL", "job-lock:default:" + name);
        assertThat(held.extend(HOUR, Duration.ZERO)).isEmpty();
        assertThat(other.holder(name)).isPresent();

        assertThatThrownBy(held::unlock).as("as ShedLock's own handles").isInstanceOf(IllegalStateException.class);
        assertThat(other.holder(name)).isEmpty();
    }

    private void guardedUnlock() {
        ThreadLock lock = locks.lock(name).holdAtMost(Duration.ofSeconds(30)).asLock();
        try {
            if (lock.tryLock()) {
                work();
            }
        } finally {
            if (lock.holdCount() > 0) {
                lock.unlock();
            }
        }
    }

    @Test
    void theGuardOfAnUnlockSurvivesAnOverrun() {
        ThreadLock overrun = locks.lock(name).holdAtMost(Duration.ofSeconds(1)).asLock();
        overrun.lock();
        await().pollInSameThread().until(() -> !overrun.lease().isHeld());
        assertThat(overrun.holdCount()).isPositive();
        assertThatThrownBy(overrun::unlock).isInstanceOf(LeaseLostException.class);

        guardedUnlock();
        assertThat(overrun.holdCount()).isZero();
    }

    @Test
    void aLockThatIsLeftToExpireOutlastsItsClientAndEndsByIdOrName() throws Exception {
        Optional<Reservation> reserved = locks.lock(name).tryReserve(Duration.ofSeconds(60));
        String id = reserved.orElseThrow().id();
        assertThat(other.lock(name).tryAcquire()).isEmpty();

        // Another process ends it early by its id:
        Reservation.Result result = locks.reservation(id).cancel();
        assertThat(result).isEqualTo(Reservation.Result.DONE);

        assertThat(other.lock(name).tryReserve(HOUR)).isPresent();
        other.close();
        assertThat(locks.lock(name).tryAcquire()).isEmpty();

        // Or by its name:
        locks.holder(name).ifPresent(holder -> locks.revoke(name, holder.owner()));
        assertThat(locks.lock(name).tryRun(lease -> {})).isTrue();
    }
}
