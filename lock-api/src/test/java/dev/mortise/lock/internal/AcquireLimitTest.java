package dev.mortise.lock.internal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Every test begins at the limit. */
@Timeout(60)
class AcquireLimitTest {
    private static final Duration TIMEOUT = Duration.ofHours(4);

    private final AtomicBoolean closed = new AtomicBoolean();
    private final AcquireLimit limit = new AcquireLimit(TIMEOUT, closed::get);

    @BeforeEach
    void fill() throws Exception {
        for (int i = 0; i < AcquireLimit.AT_ONCE; i++) {
            limit.enter(Deadline.after(TIMEOUT));
        }
    }

    @Test
    void timeoutKeepsAQuarterAndHasNoEffect() {
        assertThatThrownBy(() -> limit.enter(Deadline.after(Duration.ofHours(1))))
                .isInstanceOfSatisfying(StoreFailure.class, e -> {
                    assertThat(e.isTransient()).isTrue();
                    assertThat(e.mayHaveTakenEffect()).isFalse();
                });
    }

    @Test
    void interruptTakesNoPermit() throws Exception {
        limit.leave();
        Thread.currentThread().interrupt();
        assertThatThrownBy(() -> limit.enter(Deadline.after(TIMEOUT))).isInstanceOf(InterruptedException.class);
        limit.enter(Deadline.after(TIMEOUT));
    }

    @Test
    void closeEndsTheWait() {
        closed.set(true);
        assertThatThrownBy(() -> limit.enter(Deadline.after(TIMEOUT))).hasMessageContaining("closed");
    }
}
