package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.internal.engine.EngineContents;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What the recipes do with real threads: interrupts, shutdown and local queues. */
@ExtendWith(QuietLog.class)
class RecipeThreadsTest {
    private final InMemoryBackend store = new InMemoryBackend();
    private final LockClient client = LockClient.builder(store)
            .lease(Duration.ofSeconds(20))
            .callTimeout(Duration.ofMillis(200))
            .label("first")
            .build();
    private final LockClient other = LockClient.builder(store).label("second").build();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final BlockingQueue<Lease> terms = new LinkedBlockingQueue<>();

    @AfterEach
    void close() {
        client.close();
        other.close();
        threads.shutdownNow();
    }

    private Lease nextTerm() throws InterruptedException {
        return Objects.requireNonNull(terms.poll(60, TimeUnit.SECONDS), "no term started");
    }

    private void lead(Lease lease) throws InterruptedException {
        terms.add(lease);
        new CountDownLatch(1).await();
    }

    @Test
    void aFollowerSeesTheLeaderAndTakesOverWhenItResigns() throws Exception {
        try (Election first = client.lock("leader").elect(this::lead)) {
            Lease term = nextTerm();
            try (Election second = other.lock("leader").elect(this::lead)) {
                assertThat(second.leader().orElseThrow().label()).isEqualTo("first");
                assertThat(second.leader().orElseThrow().token()).isEqualTo(term.token());
                first.resign();
                assertThat(first.lease()).isEmpty();
                assertThat(nextTerm().token()).isGreaterThan(term.token());
                assertThat(first.leader().orElseThrow().label()).isEqualTo("second");
            }
            assertThat(nextTerm()).isSameAs(first.lease().orElseThrow());
        }
        await().until(() -> store.holder("leader").isEmpty());
    }

    @Test
    void aBodyThatThrowsEndsOnlyItsTerm() throws Exception {
        try (Election election = client.lock("leader").elect(lease -> {
            terms.add(lease);
            throw new AssertionError("expected by the test");
        })) {
            assertThat(nextTerm().token()).isLessThan(nextTerm().token());
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aLeaderThatIgnoresAShutdownKeepsTheLockUntilItReturns(boolean closeClient) throws Exception {
        Semaphore mayReturn = new Semaphore(0);
        CompletableFuture<Boolean> interrupted = new CompletableFuture<>();
        Election election = client.lock("leader").elect(lease -> {
            terms.add(lease);
            interrupted.complete(catchThrowable(() -> new CountDownLatch(1).await()) instanceof InterruptedException);
            mayReturn.acquireUninterruptibly();
        });
        nextTerm();
        (closeClient ? client : (AutoCloseable) election).close();
        assertThat(interrupted.get(60, TimeUnit.SECONDS)).isTrue();
        assertThat(election.lease()).isEmpty();
        assertThat(other.lock("leader").tryAcquire()).isEmpty();
        mayReturn.release();
        assertThat(other.lock("leader").tryAcquire(Duration.ofSeconds(10))).isPresent();
    }

    @Test
    void lockIgnoresAndPreservesAnInterrupt() throws Exception {
        ThreadLock lock = client.lock("a").asLock();
        Lease inTheWay = other.lock("a").acquire();
        Future<Boolean> waiter = threads.submit(() -> {
            Thread.currentThread().interrupt();
            assertThat(lock.tryLock()).isFalse();
            lock.lock();
            lock.unlock();
            return Thread.interrupted();
        });
        await().until(() -> EngineContents.waiting(client, "a") == 1);
        inTheWay.close();
        assertThat(waiter.get(60, TimeUnit.SECONDS)).isTrue();

        Thread.currentThread().interrupt();
        assertThatThrownBy(lock::lockInterruptibly).isInstanceOf(InterruptedException.class);
        assertThatThrownBy(lock::newCondition).isInstanceOf(UnsupportedOperationException.class);
    }

    @Test
    void aClosingClientKeepsWhatAThreadHasLocked() throws Exception {
        ThreadLock lock = client.lock("a").asLock();
        lock.lock();
        assertThatThrownBy(() -> client.all("b", "c").run(leases -> {
                    threads.submit(client::close).get(60, TimeUnit.SECONDS);
                    assertThat(store.holders("", 10)).containsOnlyKeys("a", "b", "c");
                }))
                .isInstanceOf(LeaseLostException.class);
        assertThatThrownBy(lock::unlock).isInstanceOf(LeaseLostException.class);
        await().until(() -> store.holders("", 10).isEmpty());
    }

    @Test
    void manyThreadsShareThePermits() throws Exception {
        AtomicInteger inside = new AtomicInteger();
        List<Future<Boolean>> results = IntStream.range(0, 40)
                .mapToObj(i -> threads.submit(() -> (i % 2 == 0 ? client : other)
                        .permits("p", 3)
                        .tryRun(Duration.ofSeconds(60), lease -> {
                            assertThat(inside.incrementAndGet()).isLessThanOrEqualTo(3);
                            Thread.yield();
                            inside.decrementAndGet();
                        })))
                .toList();
        for (Future<Boolean> result : results) {
            assertThat(result.get(60, TimeUnit.SECONDS)).isTrue();
        }
    }

    @Test
    void closingTheClientEndsAllWaitsForPermits() throws Exception {
        try (Lease only = other.permits("p", 1).acquire()) {
            assertThat(client.permits("p", 1).tryAcquire(Duration.ofMillis(20))).isEmpty();
            List<Future<Lease>> waits = List.of(
                    threads.submit(client.permits("p", 1)::acquire), threads.submit(client.permits("p", 1)::acquire));
            client.close();
            assertThat(waits)
                    .allSatisfy(wait -> assertThatThrownBy(() -> wait.get(60, TimeUnit.SECONDS))
                            .hasCauseInstanceOf(IllegalStateException.class));
        }
    }
}
