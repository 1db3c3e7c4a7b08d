package dev.mortise.lock.shedlock;

import static java.time.Duration.ZERO;
import static java.time.Duration.ofHours;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.ChangedBackend;
import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.LogLines;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Many runs end while each reset takes effect but fails, as on Redlock while a server is away. */
@ExtendWith(QuietLog.class)
class MarkResetsTest {
    private final InMemoryBackend memory = new InMemoryBackend();
    private final LockBackend store = ChangedBackend.declaring(memory, declared -> declared.marks(true));
    private final List<Long> retryNanos = new CopyOnWriteArrayList<>();
    private final CompletableFuture<Void> hang = new CompletableFuture<>();
    private volatile boolean isAway = true;
    private volatile boolean refusesResets;
    private volatile Runnable onRetry = () -> {};
    private volatile Runnable onAcquire = () -> {};

    @AutoClose
    private final LockClient client = LockClient.builder(withAbsentServer()).build();

    @AutoClose
    private final LockClient other = LockClient.builder(store).build();

    @AutoClose
    private final LogLines log = new LogLines();

    private final MortiseLockProvider provider = new MortiseLockProvider(client);

    private LockBackend withAbsentServer() {
        return (LockBackend) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {LockBackend.class}, (_, method, arguments) -> {
                    boolean isMark = method.getName().equals("advance");
                    boolean isReset = isMark && arguments[1].equals(Long.MAX_VALUE);
                    if (isMark && Thread.currentThread().getName().startsWith("mortise-shedlock-reset")) {
                        retryNanos.add(System.nanoTime());
                        onRetry.run();
                    }
                    if (method.getName().equals("acquire")) {
                        onAcquire.run();
                    }
                    if (isReset && refusesResets) {
                        throw LockStoreException.transientFailure("memory", "no connection", "repeat", false, null);
                    }
                    try {
                        Object result = method.invoke(store, arguments);
                        if (isReset && isAway) {
                            throw LockStoreException.transientFailure("memory", "only 2 of 3", "repeat", true, null);
                        }
                        return result;
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                });
    }

    @AfterEach
    void endHang() {
        hang.complete(null);
    }

    private Optional<SimpleLock> lock(String name, Duration atMost) {
        return provider.lock(new LockConfiguration(Instant.now(), name, atMost, ZERO));
    }

    /** Returns the run's mark. */
    private Instant run(String name) {
        SimpleLock running = lock(name, ofHours(1)).orElseThrow();
        Instant mark = markOf(name).orElseThrow();
        running.unlock();
        return mark;
    }

    private Optional<Instant> markOf(String name) {
        return other.job(name + "#running").mark();
    }

    private void bringBack(String name, Instant mark) {
        long millis = mark.toEpochMilli();
        assertThat(store.advance(Claim.of(name + "#running", "server", ofSeconds(1)), millis - 1, millis))
                .isEmpty();
    }

    private void runManyTasks() {
        IntStream.range(0, 3000).forEach(i -> run("task-" + i));
    }

    private Duration timeOfRetries(int count) {
        retryNanos.clear();
        await().until(() -> retryNanos.size() > count);
        return Duration.ofNanos(retryNanos.get(count) - retryNanos.getFirst());
    }

    @Test
    void allTasksTogetherMakeAtMostTwentyReadsASecond() {
        runManyTasks();
        assertThat(timeOfRetries(20)).isGreaterThanOrEqualTo(ofSeconds(1));
    }

    @Test
    void theRunsOfOneTaskShareOneReadAndEachOfTheirMarksIsReset() {
        Instant first = run("task");
        IntStream.range(0, 300).forEach(_ -> run("task"));
        assertThat(timeOfRetries(1)).isGreaterThanOrEqualTo(ofSeconds(1));
        isAway = false;
        bringBack("task", first);
        await().until(() -> markOf("task").isEmpty());
    }

    @Test
    void retriesThatHangDelayNoTasksEndAndNoFiring() {
        onRetry = hang::join;
        runManyTasks();
        Instant mark = run("last");
        await().until(() -> !retryNanos.isEmpty());

        assertThat(lock("overdue", Duration.ofMillis(200))).isPresent();
        await().until(() -> other.holder("overdue").isEmpty());

        isAway = false;
        bringBack("last", mark);
        lock("last", ofHours(1)).orElseThrow().unlock();
    }

    /** At 20 a second, they would take 50 s. */
    @Test
    void marksThatRemainAfterAnOutageAreResetWithoutPauses() {
        refusesResets = true;
        IntStream.range(0, 1000).forEach(i -> run("task-" + i));
        isAway = false;
        refusesResets = false;
        await().atMost(ofSeconds(20))
                .until(() -> IntStream.range(0, 1000)
                        .allMatch(i -> markOf("task-" + i).isEmpty()));
    }

    @Test
    void aFiringLeavesTheMarkOfAnotherInstancesLaterRun() {
        run("task");
        isAway = false;
        SimpleLock later = new MortiseLockProvider(other)
                .lock(new LockConfiguration(Instant.now(), "task", ofHours(2), ZERO))
                .orElseThrow();
        assertThat(memory.evict("task")).isTrue();
        assertThat(lock("task", ofHours(1))).isEmpty();
        assertThat(markOf("task")).isPresent();
        later.unlock();
    }

    /** The store shows only the largest mark, and a reset would erase both. */
    @Test
    void aMarkThatHidesALaterRunsIsResetOnlyAfterThatRun() {
        Instant first = run("task");
        isAway = false;
        SimpleLock later = new MortiseLockProvider(other)
                .lock(new LockConfiguration(Instant.now(), "task", Duration.ofMinutes(10), ZERO))
                .orElseThrow();
        bringBack("task", first);
        var _ = timeOfRetries(2);
        assertThat(markOf("task")).hasValue(first);
        later.unlock();
        await().until(() -> markOf("task").isEmpty());
    }

    @Test
    void aFiringRunsIfTheMarkComesBackWhileItTakesItsLease() {
        onRetry = () -> {
            throw LockStoreException.transientFailure("memory", "no connection", "repeat", false, null);
        };
        Instant mark = run("task");
        isAway = false;
        onAcquire = () -> bringBack("task", mark);
        SimpleLock running = lock("task", ofHours(2)).orElseThrow();
        assertThat(markOf("task").orElseThrow()).isAfter(mark);
        running.unlock();
    }

    /** Otherwise the retry would go on to erase the mark of the run that the firing has begun. */
    @Test
    void aFiringWaitsForARetryThatHasSeenItsMark() {
        Instant mark = run("task");
        isAway = false;
        AtomicInteger requests = new AtomicInteger();
        onRetry = () -> {
            if (requests.incrementAndGet() == 1) {
                bringBack("task", mark);
            } else {
                hang.join();
            }
        };
        await().until(() -> requests.get() == 2);
        CompletableFuture<Optional<SimpleLock>> firing = new CompletableFuture<>();
        Thread thread = Thread.ofPlatform().start(() -> firing.complete(lock("task", ofHours(2))));
        await().until(() -> thread.getState() == Thread.State.BLOCKED || firing.isDone());
        hang.complete(null);

        SimpleLock running = firing.join().orElseThrow();
        await().until(() -> requests.get() == 3);
        assertThat(markOf("task")).isPresent();
        running.unlock();
    }

    @Test
    void aClosedClientWarnsOnlyOfMarksThatRemain() {
        runManyTasks();
        refusesResets = true;
        run("refused");
        SimpleLock unread = lock("unread", ofHours(1)).orElseThrow();
        memory.setAvailable(false);
        unread.unlock();
        client.close();

        await().until(() -> !log.warnings("unread#running").isEmpty());
        assertThat(log.warnings("lockAtMostFor")).hasSize(2).anyMatch(line -> line.contains("refused#running"));
    }
}
