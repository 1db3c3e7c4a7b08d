package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.time.Instant;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Pauses, intervals and leases of jobs. */
@ExtendWith(QuietLog.class)
class JobTest {
    private final VirtualTime time = new VirtualTime();
    private final InMemoryBackend store = new InMemoryBackend(time);
    private final LockClient client = LockClient.builder(store).time(time).build();
    private final LockClient other = LockClient.builder(store).time(time).build();

    @AfterEach
    void close() {
        client.close();
        other.close();
    }

    private Outcome runNow() throws InterruptedException {
        return other.job("job").untilDone(time.wallClock(), Duration.ZERO, lease -> {});
    }

    @Test
    void aPauseOfDaysSkipsUntilItEnds() throws Exception {
        client.job("job").skipFor(Duration.ofDays(3));
        for (int day = 0; day < 3; day++) {
            assertThat(runNow()).isEqualTo(Outcome.ALREADY_DONE);
            assertThat(other.job("job").tryAcquireOnce(time.wallClock())).isEmpty();
            assertThat(other.job("job").atMostEvery(Duration.ofHours(1), Duration.ZERO, lease -> {}))
                    .isEqualTo(Outcome.ALREADY_DONE);
            time.advance(Duration.ofHours(25));
        }
        assertThat(runNow()).isEqualTo(Outcome.RAN);
    }

    @Test
    void aResetEndsThePauseAndRestoresTheCheckForAWrongClock() throws Exception {
        client.job("job").skipFor(Duration.ofDays(3));
        client.job("job").resetMark();
        assertThat(runNow()).isEqualTo(Outcome.RAN);
        Instant wrong = time.wallClock().plus(Duration.ofDays(2));
        assertThat(client.job("job").atMostOnce(wrong, Duration.ZERO, lease -> {}))
                .isEqualTo(Outcome.RAN);
        assertThatThrownBy(this::runNow)
                .isInstanceOf(IllegalStateException.class)
                .hasMessageContaining("too far ahead");
    }

    @Test
    void aCallerWithAnIntervalThatMeetsARunIsBusyAtOnce() throws Exception {
        Duration interval = Duration.ofSeconds(1);
        assertThat(client.job("job").atMostEvery(interval, Duration.ZERO, lease -> {
                    time.advance(interval.multipliedBy(2));
                    long start = time.nanoTime();
                    assertThat(other.job("job").atMostEvery(interval, Duration.ZERO, second -> {}))
                            .isEqualTo(Outcome.BUSY);
                    assertThat(other.job("job").untilDoneEvery(interval, Duration.ZERO, second -> {}))
                            .isEqualTo(Outcome.BUSY);
                    assertThat(time.nanoTime()).isEqualTo(start);
                }))
                .isEqualTo(Outcome.RAN);
    }

    @Test
    void aRunThatOutlastsItsLongestHoldIsLostAndNotMarked() {
        Job job = client.job("job").holdAtMost(Duration.ofMinutes(2));
        assertThatThrownBy(() -> job.untilDone(time.wallClock(), Duration.ZERO, lease -> {
                    time.advance(Duration.ofSeconds(119));
                    assertThat(lease.isHeld()).isTrue();
                    time.advance(Duration.ofSeconds(1));
                }))
                .isInstanceOf(LeaseLostException.class);
        assertThat(job.mark()).isEmpty();
    }

    @Test
    void aBodyThatClosesItsLeaseBeforeTheMarkIsWarnedAndCanLockTheNameAgain() throws Exception {
        LockBody<InterruptedException> closing = lease -> {
            lease.close();
            client.lock(lease.name()).tryAcquire().orElseThrow().close();
        };
        try (LogLines log = new LogLines()) {
            assertThat(client.job("slot").untilDone(time.wallClock(), Duration.ZERO, closing))
                    .isEqualTo(Outcome.RAN);
            assertThat(client.job("interval").untilDoneEvery(Duration.ofHours(1), Duration.ZERO, closing))
                    .isEqualTo(Outcome.RAN);
            assertThat(log.containing("leave the lease open"))
                    .satisfiesExactly(
                            line -> assertThat(line).startsWith("WARNING job 'slot'"),
                            line -> assertThat(line).startsWith("WARNING job 'interval'"));
        }
        assertThat(client.job("slot").mark()).isPresent();
        assertThat(client.job("interval").mark()).isPresent();
    }

    @Test
    void aLeaseThatIsLeftOpenOrLostOrClosedAfterTheMarkGetsNoWarning() throws Exception {
        Instant slot = time.wallClock();
        Duration limit = Duration.ofMinutes(2);
        try (LogLines log = new LogLines()) {
            assertThat(client.job("open").untilDone(slot, Duration.ZERO, lease -> {}))
                    .isEqualTo(Outcome.RAN);
            assertThat(client.job("marked").atMostOnce(slot, Duration.ZERO, Lease::close))
                    .isEqualTo(Outcome.RAN);
            assertThatThrownBy(() -> client.job("lost").holdAtMost(limit).untilDone(slot, Duration.ZERO, lease -> {
                        time.advance(limit);
                        lease.close();
                    }))
                    .isInstanceOf(LeaseLostException.class);
            assertThat(log.containing("leave the lease open")).isEmpty();
        }
    }

    @Test
    void aThreadThatHoldsTheLockRunsTheJobUnderItsLease() throws Exception {
        try (LockClient client = LockClient.builder(new InMemoryBackend()).build()) {
            ThreadLock lock = client.lock("own").asLock();
            lock.lock();
            for (Outcome expected : new Outcome[] {Outcome.RAN, Outcome.ALREADY_DONE}) {
                assertThat(client.job("own")
                                .untilDoneEvery(
                                        Duration.ofHours(1),
                                        Duration.ZERO,
                                        lease -> assertThat(lease.token())
                                                .isEqualTo(lock.lease().token())))
                        .isEqualTo(expected);
            }
            assertThat(lock.lease().isHeld()).isTrue();
            lock.unlock();
        }
    }
}
