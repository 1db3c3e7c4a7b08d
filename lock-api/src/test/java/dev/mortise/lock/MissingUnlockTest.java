package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A thread that skips its unlock after a loss is told so at its next lock. */
@ExtendWith(QuietLog.class)
class MissingUnlockTest {
    private final VirtualTime time = new VirtualTime();
    private final InMemoryBackend store = new InMemoryBackend(time);

    @AutoClose
    private final LockClient client = LockClient.builder(store).time(time).build();

    @ParameterizedTest
    @ValueSource(strings = {"plain", "read", "write"})
    void theErrorNamesTheUnlockWhichThenFreesTheThread(String kind) {
        ThreadLock lock = switch (kind) {
            case "read" -> client.shared("a").readLock();
            case "write" -> client.shared("a").writeLock();
            default -> client.lock("a").asLock();
        };
        assertThat(lock.tryLock()).isTrue();
        store.holders("", 100).keySet().forEach(store::evict);
        time.advance(Duration.ofMinutes(1));
        assertThat(lock.lease().isHeld()).isFalse();

        assertThatThrownBy(lock::tryLock)
                .isInstanceOf(LeaseLostException.class)
                .hasMessageContainingAll("was ended by the store", "has not unlocked it", "holdCount() > 0");

        assertThat(lock.holdCount()).isOne();
        assertThatThrownBy(lock::unlock).isInstanceOf(LeaseLostException.class).hasMessageNotContaining("unlock");
        assertThat(lock.tryLock()).isTrue();
        lock.unlock();
    }
}
