package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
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
}
