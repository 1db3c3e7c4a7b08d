package dev.mortise.lock;

import static java.time.Duration.ZERO;
import static java.time.Duration.ofDays;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.spi.LockBackend;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.time.Instant;
import java.util.Set;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** The record of finished work is retried also after a failure that the store reports as permanent. */
@ExtendWith(QuietLog.class)
class RecordRetriesTest {
    enum Work {
        ONCE,
        JOB,
        RESERVATION
    }

    private final VirtualTime time = new VirtualTime();
    private final AtomicInteger failures = new AtomicInteger();
    private InMemoryBackend memory = new InMemoryBackend(time);
    private volatile Set<String> failing = Set.of();
    private String reservation = "";
    private int runs;

    private final LockBackend store = (LockBackend) Proxy.newProxyInstance(
            getClass().getClassLoader(), new Class<?>[] {LockBackend.class}, (_, method, arguments) -> {
                if (failing.contains(method.getName())) {
                    failures.incrementAndGet();
                    throw LockStoreException.permanentFailure("memory", "no such table", "create it", false, null);
                }
                return method.invoke(memory, arguments);
            });

    private LockClient locks = LockClient.builder(store).time(time).build();

    private void fail() {
        failing = Set.of("acquire", "release", "renew", "adopt", "advance", "holder");
    }

    private void failFor(Duration length) {
        fail();
        time.schedule(length, () -> failing = Set.of());
    }

    /** Returns whether the call has returned normally. */
    private boolean perform(Work work, Runnable atEnd) throws InterruptedException {
        Runnable body = () -> {
            runs++;
            atEnd.run();
        };
        try {
            Enum<?> _ = switch (work) {
                case ONCE -> locks.once("event", ofDays(1)).run(_ -> body.run());
                case JOB -> locks.job("job").untilDone(Instant.ofEpochSecond(1), ZERO, _ -> body.run());
                case RESERVATION -> seat().complete(_ -> body.run());
            };
            return true;
        } catch (LockStoreException e) {
            assertThat(e).hasMessageContaining("no such table");
            return false;
        }
    }

    private Reservation seat() throws InterruptedException {
        if (reservation.isEmpty()) {
            reservation = locks.lock("seat").tryReserve(ofDays(1)).orElseThrow().id();
        }
        return locks.reservation(reservation);
    }

    private Duration elapsed() {
        return Duration.ofNanos(time.nanoTime());
    }

    @ParameterizedTest
    @CsvSource({"ONCE, 8", "JOB, 14", "RESERVATION, 5"})
    void workIsNotRepeatedIfTheFailureEndsWithinTheLimit(Work work, int seconds) throws Exception {
        assertThat(perform(work, () -> failFor(ofSeconds(seconds)))).isTrue();
        time.advance(ofSeconds(60));
        assertThat(perform(work, () -> {})).isTrue();
        assertThat(runs).isOne();
    }

    @ParameterizedTest
    @CsvSource({"ONCE, 9, true", "JOB, 15, true", "RESERVATION, 9, false"})
    void theRetriesEndAtTheLimitOfTransientFailures(Work work, int seconds, boolean returns) throws Exception {
        assertThat(perform(work, this::fail)).isEqualTo(returns);
        assertThat(elapsed()).isBetween(ofSeconds(seconds - 1), ofSeconds(seconds));
    }

    @ParameterizedTest
    @EnumSource
    void anOutageLimitOfZeroTurnsThemOff(Work work) throws Exception {
        locks = LockClient.builder(store).time(time).outageLimit(ZERO).build();
        perform(work, this::fail);
        assertThat(runs).isOne();
        assertThat(elapsed()).isZero();
    }

    @ParameterizedTest
    @EnumSource
    void aFailureBeforeTheBodyIsThrownAtOnce(Work work) throws Exception {
        Reservation _ = seat();
        fail();
        assertThat(perform(work, () -> {})).isFalse();
        assertThat(runs).isZero();
        assertThat(elapsed()).isZero();
    }

    @Test
    void aReservationsOtherStepsAreNotRetried() throws Exception {
        Reservation seat = seat();
        failing = Set.of("adopt");
        assertThatThrownBy(() -> locks.lock("other").tryReserve(ofDays(1))).hasMessageContaining("no such table");

        failing = Set.of();
        LockBackend failingAfterAdopt = ChangedBackend.of(store, "adopt", grant -> {
            fail();
            return grant;
        });
        Reservation same =
                LockClient.builder(failingAfterAdopt).time(time).build().reservation(seat.id());
        assertThatThrownBy(same::cancel).hasMessageContaining("no such table");
        assertThat(elapsed()).isZero();
    }

    /** A close that waited for the retries would take a call timeout. */
    @ParameterizedTest
    @EnumSource
    void aClosingClientEndsThem(Work work) throws Exception {
        memory = new InMemoryBackend();
        locks = LockClient.builder(store)
                .lease(Duration.ofHours(1))
                .callTimeout(Duration.ofMinutes(5))
                .build();
        FutureTask<Boolean> call = new FutureTask<>(() -> perform(work, this::fail));
        Thread.startVirtualThread(call);
        await().until(() -> failures.get() > 5);

        FutureTask<Void> close = new FutureTask<>(locks::close, null);
        Thread.startVirtualThread(close);

        assertThat(close).succeedsWithin(ofSeconds(30));
        assertThat(call).succeedsWithin(ofSeconds(30));
    }
}
