package dev.mortise.lock.internal.call;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.TestAccess;
import dev.mortise.lock.VirtualTime;
import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.internal.concurrent.Turnstile;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Every test begins at the limit. */
@Timeout(60)
class AcquireLimitTest {
    private static final Duration TIMEOUT = Duration.ofHours(4);

    private final AtomicBoolean closed = new AtomicBoolean();
    private final VirtualTime time = new VirtualTime();
    private AcquireLimit limit =
            new AcquireLimit(TIMEOUT, TIMEOUT.toNanos() / 3, AcquireLimit.LEAST, closed::get, time::nanoTime);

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
        limit.leave(time.nanoTime(), true);
        Thread.currentThread().interrupt();
        assertThatThrownBy(() -> limit.enter(Deadline.after(TIMEOUT))).isInstanceOf(InterruptedException.class);
        limit.enter(Deadline.after(TIMEOUT));
    }

    @Test
    void closeEndsTheWait() {
        closed.set(true);
        assertThatThrownBy(() -> limit.enter(Deadline.after(TIMEOUT))).hasMessageContaining("closed");
    }

    private void end(int requests, Duration took, boolean answered) {
        time.advance(took);
        for (int i = 0; i < requests; i++) {
            limit.leave(time.nanoTime() - took.toNanos(), answered);
        }
    }

    private int takeAll() throws InterruptedException {
        Turnstile turnstile = TestAccess.field(limit, "turnstile");
        int taken = 0;
        while (turnstile.isOpen()) {
            try {
                limit.enter(Deadline.after(TIMEOUT));
            } catch (StoreFailure e) {
                throw new AssertionError(e);
            }
            taken++;
        }
        return taken;
    }

    @ParameterizedTest
    @CsvSource({"79, 128", "81, 16"})
    void requestsBeyondAThirdOfTheTimeoutLowerTheLimit(long minutes, int expected) throws Exception {
        limit = new AcquireLimit(TIMEOUT, closed::get);
        for (int i = takeAll(); i > 0; i--) {
            limit.leave(System.nanoTime() - Duration.ofMinutes(minutes).toNanos(), true);
        }
        assertThat(takeAll()).isEqualTo(expected);
    }

    @ParameterizedTest
    @CsvSource({"39, true, 32", "41, true, 20", "59, true, 20", "61, true, 16", "1, false, 16"})
    void onlyResponsesWithinAQuarterOfTheTimeoutRaiseTheLimit(long minutes, boolean answered, int expected)
            throws Exception {
        end(AcquireLimit.AT_ONCE, TIMEOUT, false);
        end(takeAll(), Duration.ofMinutes(minutes), answered);
        assertThat(takeAll()).isEqualTo(expected);
    }

    @Test
    void theLimitReturnsToItsMaximumAndNoFurther() throws Exception {
        end(AcquireLimit.AT_ONCE, TIMEOUT, false);
        for (int round = 0; round < 5; round++) {
            end(takeAll(), Duration.ZERO, true);
        }
        assertThat(takeAll()).isEqualTo(AcquireLimit.AT_ONCE);
    }

    @Test
    void aCallNeedsMoreTimeLeftOnlyWhileRequestsAreSlow() throws Exception {
        Duration left = Duration.ofMinutes(90);
        end(AcquireLimit.AT_ONCE, Duration.ofHours(2), true);
        end(takeAll(), Duration.ofHours(2), true);
        end(takeAll(), Duration.ofHours(2), true);
        assertThatThrownBy(() -> limit.enter(Deadline.after(left)))
                .isInstanceOfSatisfying(
                        StoreFailure.class,
                        e -> assertThat(e.mayHaveTakenEffect()).isFalse());
        assertThat(takeAll()).isEqualTo(AcquireLimit.LEAST);

        end(AcquireLimit.LEAST, Duration.ZERO, true);
        limit.enter(Deadline.after(left));
    }

    @ParameterizedTest
    @ValueSource(longs = {45, 81, 96, 119})
    void onePauseShedsNoCall(long minutes) {
        end(AcquireLimit.AT_ONCE, Duration.ofMinutes(minutes), true);
        assertThat(admitsALateCall()).isTrue();
    }

    /** The call has just over a quarter of the timeout left. */
    private boolean admitsALateCall() {
        try {
            limit.leave(limit.enter(Deadline.after(Duration.ofMinutes(61))), false);
            return true;
        } catch (StoreFailure | InterruptedException e) {
            return false;
        }
    }

    @Test
    void aBurstAfterIdleTimeStartsAtTheLimitThatTheLastOneFound() throws Exception {
        end(AcquireLimit.AT_ONCE, TIMEOUT, false);
        time.advance(TIMEOUT.multipliedBy(10));
        assertThat(takeAll()).isEqualTo(AcquireLimit.LEAST);

        end(AcquireLimit.LEAST, Duration.ZERO, true);
        for (int round = 0; round < 5; round++) {
            end(takeAll(), Duration.ZERO, true);
        }
        assertThat(takeAll()).isEqualTo(AcquireLimit.AT_ONCE);
    }
}
