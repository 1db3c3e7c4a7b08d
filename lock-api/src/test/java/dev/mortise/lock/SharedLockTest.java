package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Re-entry, changes between reading and writing, and the loss of a permit that readers share. */
@ExtendWith(QuietLog.class)
class SharedLockTest {
    private final VirtualTime time = new VirtualTime();
    private final InMemoryBackend store = new InMemoryBackend(time);
    private final LockClient client = LockClient.builder(store).time(time).build();
    private final LockClient other = LockClient.builder(store).time(time).build();
    private final SharedLock lock = client.shared("catalog");

    @AfterEach
    void close() {
        client.close();
        other.close();
    }

    private boolean otherCanRead() throws InterruptedException {
        return other.shared("catalog").tryRead(Duration.ZERO, lease -> {});
    }

    private boolean otherCanWrite() throws InterruptedException {
        return other.shared("catalog").tryWrite(Duration.ZERO, lease -> {});
    }

    @Test
    void anUpgradeIsRefusedAtOnce() throws Exception {
        lock.read(lease -> {
            assertThatThrownBy(() -> lock.write(writer -> {}))
                    .isInstanceOf(IllegalStateException.class)
                    .hasMessageContaining("would wait for itself");
            assertThatThrownBy(() -> client.shared("catalog").writeLock().lock())
                    .isInstanceOf(IllegalStateException.class);
            assertThat(lease.isHeld()).isTrue();
        });
        assertThat(time.nanoTime()).isZero();
        assertThat(otherCanWrite()).isTrue();
    }

    @Test
    void aDowngradeAdmitsReadersButNoWriter() throws Exception {
        assertThat(lock.writeLock().tryLock()).isTrue();
        long token = lock.writeLock().lease().token();
        assertThat(lock.readLock().tryLock()).isTrue();
        assertThat(otherCanRead()).isFalse();
        lock.writeLock().unlock();
        assertThat(lock.readLock().lease().isHeld()).isTrue();
        assertThat(lock.readLock().lease().token()).isEqualTo(token);
        assertThat(otherCanRead()).isTrue();
        assertThat(otherCanWrite()).isFalse();
        lock.readLock().unlock();
        assertThat(otherCanWrite()).isTrue();
    }

    @Test
    void aWriterReenters() throws Exception {
        lock.write(outer -> {
            lock.write(inner -> {
                assertThat(inner.token()).isEqualTo(outer.token());
                assertThat(lock.writeLock().holdCount()).isEqualTo(2);
            });
            lock.read(reader -> lock.write(inner -> assertThat(inner.isHeld()).isTrue()));
            assertThat(otherCanRead()).isFalse();
        });
        assertThat(store.holders("", 10)).isEmpty();
    }

    @Test
    void aReaderReentersWhileTheGateIsHeld() throws Exception {
        lock.read(outer -> {
            other.lock("catalog#shared")
                    .run(gate -> assertThat(lock.tryRead(
                                    Duration.ZERO,
                                    inner -> assertThat(inner.token()).isEqualTo(outer.token())))
                            .isTrue());
            assertThat(otherCanWrite()).isFalse();
        });
        assertThat(store.holders("", 10)).isEmpty();
    }

    @Test
    void aReaderIsNotToldOfALossAfterItsRelease() throws Exception {
        List<String> told = new ArrayList<>();
        Lease first = lock.tryAcquireRead(Duration.ZERO).orElseThrow();
        Lease second = lock.tryAcquireRead(Duration.ZERO).orElseThrow();
        first.onLoss(loss -> told.add("first"));
        second.onLoss(loss -> told.add("second"));
        assertThat(first.release()).isTrue();
        assertThat(store.holders("", 10).keySet()).hasSize(1).allMatch(store::evict);
        time.advance(client.lease());
        first.onLoss(loss -> told.add("first, later"));
        time.advance(client.lease());
        assertThat(second.isHeld()).isFalse();
        assertThat(told).containsExactly("second");
    }

    @Test
    void aWritersOwnReadPermitAdmitsNoReaderUntilTheWriteEnds() throws Exception {
        // Without the writer's announcement, only the closed permit keeps the reader out.
        assertThat(other.lock("catalog#shared#wait")
                        .holdFor(Duration.ofSeconds(1))
                        .tryAcquire())
                .isPresent();
        assertThat(lock.writeLock().tryLock(1, TimeUnit.MILLISECONDS)).isTrue();
        assertThat(lock.readLock().tryLock()).isTrue();
        time.advance(Duration.ofSeconds(2));
        assertThat(store.holder("catalog#shared#wait")).isEmpty();
        assertThat(lock.tryAcquireRead(Duration.ZERO)).isEmpty();
        lock.writeLock().unlock();
        assertThat(lock.tryAcquireRead(Duration.ZERO)).isPresent();
    }

    @Test
    void readersYieldWithinASecondToAWriterThatCouldNotAnnounceItself() throws Exception {
        try (Lease first = lock.tryAcquireRead(Duration.ZERO).orElseThrow();
                Lease gate = other.lock("catalog#shared").acquire()) {
            assertThat(lock.tryRead(
                            Duration.ZERO, lease -> assertThat(lease.token()).isEqualTo(first.token())))
                    .isTrue();
            time.advance(Duration.ofSeconds(1));
            assertThat(lock.tryAcquireRead(Duration.ZERO)).isEmpty();
        }
        assertThat(store.holders("", 10)).isEmpty();
    }

    @Test
    void readersYieldToAWriterOnAStoreThatShowsNoHolder() throws Exception {
        SharedLock blind = LockClient.builder(ChangedBackend.of(store, "holder", unused -> Optional.empty()))
                .time(time)
                .build()
                .shared("catalog");
        try (Lease first = blind.tryAcquireRead(Duration.ZERO).orElseThrow();
                Lease gate = other.lock("catalog#shared").acquire()) {
            time.advance(Duration.ofSeconds(1));
            assertThat(blind.tryAcquireRead(Duration.ZERO)).isEmpty();
        }
    }

    @Test
    void aWriterTriesAllPermitsAtOnce() throws Exception {
        CountDownLatch inFlight = new CountDownLatch(32);
        LockBackend slow = ChangedBackend.of(new InMemoryBackend(), "acquire", attempt -> {
            if (((Attempt) attempt).grant().orElseThrow().name().contains("#permit-")) {
                inFlight.countDown();
                Awaitility.await().until(() -> inFlight.getCount() == 0);
            }
            return attempt;
        });
        try (LockClient real = LockClient.builder(slow).build()) {
            assertThat(real.shared("catalog").tryWrite(Duration.ZERO, lease -> {}))
                    .isTrue();
        }
    }

    @Test
    void manyWritersNeedFewThreads() throws Exception {
        int writers = 6;
        Set<Thread> callers = ConcurrentHashMap.newKeySet();
        LockBackend slow = ChangedBackend.of(new InMemoryBackend(), "acquire", attempt -> {
            if (((Attempt) attempt).grant().orElseThrow().name().endsWith("#permit-0")) {
                callers.add(Thread.currentThread());
                Awaitility.await().until(() -> callers.size() >= writers);
            }
            return attempt;
        });
        ExecutorService threads = Executors.newFixedThreadPool(writers, task -> new Thread(task, "writer"));
        try (LockClient real = LockClient.builder(slow).build()) {
            List<Callable<Boolean>> writes = IntStream.range(0, writers)
                    .<Callable<Boolean>>mapToObj(i -> () -> real.shared("s" + i).tryWrite(Duration.ZERO, lease -> {}))
                    .toList();
            for (Future<Boolean> write : threads.invokeAll(writes)) {
                assertThat(write.get()).isTrue();
            }
            assertThat(callers)
                    .filteredOn(thread -> thread.getName().equals("writer"))
                    .hasSize(writers - 2);
        } finally {
            threads.shutdownNow();
        }
    }
}
