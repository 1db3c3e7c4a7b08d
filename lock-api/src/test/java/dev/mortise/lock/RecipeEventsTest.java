package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

/** Listeners see the user's calls, not the steps of a recipe. */
@ExtendWith(QuietLog.class)
class RecipeEventsTest implements LockListener {
    private static final Duration WAIT = Duration.ofSeconds(3);

    private final VirtualTime time = new VirtualTime();
    private final FlakyBackend store = new FlakyBackend(new InMemoryBackend(time));
    private final LockClient client =
            LockClient.builder(store).time(time).listener(this).build();
    private final LockClient rival = LockClient.builder(store.memory).time(time).build();
    private final List<String> events = new ArrayList<>();

    @Override
    public void onEvent(LockEvent event) {
        switch (event.kind()) {
            case ACQUIRED, WAITED, RELEASED, LOST ->
                events.add(event.kind() + " " + event.name().replaceAll("-\\d+$", "") + " "
                        + event.took().toSeconds()
                        + event.cause()
                                .map(cause -> " " + cause.getClass().getSimpleName())
                                .orElse(""));
            default -> {}
        }
    }

    @Override
    public void onJob(JobEvent event) {
        events.add("job " + event);
    }

    private void expect(String... expected) {
        time.advance(Duration.ZERO);
        assertThat(events).containsExactly(expected);
        events.clear();
    }

    @Test
    void eachCallsOutcomeIsLoggedAtDebug() throws Exception {
        Logger logger = Logger.getLogger("dev.mortise.lock");
        Level level = logger.getLevel();
        logger.setLevel(Level.FINE);
        try (LogLines log = new LogLines()) {
            rival.lock("a")
                    .run(lease -> assertThat(client.lock("a").tryAcquire()).isEmpty());
            for (Outcome outcome : List.of(Outcome.RAN, Outcome.ALREADY_DONE)) {
                assertThat(rival.job("j").atMostEvery(WAIT, Duration.ZERO, lease -> {}))
                        .isEqualTo(outcome);
                assertThat(rival.once("e", WAIT).run(lease -> {})).isEqualTo(outcome);
            }
            time.advance(Duration.ZERO);
            assertThat(log.containing("").stream()
                            .map(line ->
                                    line.replaceAll(" in .*: | after .*", " ").strip()))
                    .contains(
                            "FINE lock 'a' acquired",
                            "FINE lock 'a' refused",
                            "FINE lock 'a' released",
                            "FINE job 'j' succeeded",
                            "FINE job 'j' already done",
                            "FINE work 'e' already done");
        } finally {
            logger.setLevel(level);
        }
    }

    @Test
    void aWaitForAPermitIsOneEvent() throws Exception {
        Leases all = rival.permits("p", 3).tryAcquire(3, WAIT).orElseThrow();
        Permits permits = client.permits("p", 3);
        assertThat(permits.tryAcquire(WAIT)).isEmpty();
        assertThat(permits.tryAcquire()).isEmpty();
        assertThat(permits.tryAcquire(2, WAIT)).isEmpty();
        expect("WAITED p 3", "WAITED p 0", "WAITED p 3");

        time.schedule(Duration.ofSeconds(2), all::close);
        permits.run(lease -> time.advance(Duration.ofSeconds(5)));
        expect("ACQUIRED p#permit 2", "RELEASED p#permit 5");
    }

    @Test
    void aSharedLockReportsEachReaderAndWriterOnce() throws Exception {
        SharedLock shared = client.shared("s");
        shared.write(lease -> time.advance(Duration.ofSeconds(1)));
        expect("ACQUIRED s#shared 0", "RELEASED s#shared 1");

        Lease first = shared.tryAcquireRead(WAIT).orElseThrow();
        shared.read(lease -> time.advance(Duration.ofSeconds(2)));
        assertThat(shared.tryAcquireWrite(WAIT)).isEmpty();
        expect("ACQUIRED s#shared 0", "ACQUIRED s#shared 0", "RELEASED s#shared 2", "WAITED s#shared 3");

        rival.holders("s#", 40).keySet().forEach(store.memory::evict);
        first.close();
        expect("LOST s#shared 5");
    }

    @Test
    void aJobReportsItsOutcomeAndOnlyARunHoldsTheLock() throws Exception {
        Job job = client.job("j");
        Instant slot = time.wallClock();
        try (Lease held = rival.lock("j").acquire()) {
            assertThat(job.untilDone(slot, WAIT, lease -> {})).isEqualTo(Outcome.BUSY);
        }
        expect("WAITED j 3", "job BUSY j");

        assertThatThrownBy(() -> job.untilDone(slot, WAIT, lease -> {
                    throw new IOException();
                }))
                .isInstanceOf(IOException.class);
        expect("ACQUIRED j 0", "RELEASED j 0", "job FAILED j");

        assertThat(client.job("j").atMostOnce(slot, Duration.ZERO, lease -> {})).isEqualTo(Outcome.RAN);
        expect("ACQUIRED j 0", "RELEASED j 0", "job SUCCEEDED j");

        assertThat(client.job("j").atMostOnce(slot, Duration.ZERO, lease -> {})).isEqualTo(Outcome.ALREADY_DONE);
        expect("job ALREADY_DONE j");

        client.job("j").tryAcquireOnce(slot.plusSeconds(1)).orElseThrow().close();
        expect("ACQUIRED j 0", "job STARTED j", "RELEASED j 0");
    }

    @Test
    void aJobThatTheStoreKeepsFromRunningHasFailed() {
        store.goDown();
        assertThatThrownBy(() -> client.job("j").untilDone(time.wallClock(), WAIT, lease -> {}))
                .isInstanceOf(LockStoreException.class);
        expect("WAITED j 3 LockStoreException", "job FAILED j");
    }

    @Test
    void aDuplicateDeliveryAndAReservationsGuardAreNoLeases() throws Exception {
        Once once = client.once("e", Duration.ofHours(1));
        assertThat(once.run(lease -> {})).isEqualTo(Outcome.RAN);
        assertThat(once.run(lease -> {})).isEqualTo(Outcome.ALREADY_DONE);
        expect("ACQUIRED e#once 0", "RELEASED e#once 0");

        Reservation seat = rival.lock("seat").tryReserve(Duration.ofMinutes(1)).orElseThrow();
        assertThat(client.lock("seat").tryReserve(Duration.ofMinutes(1))).isEmpty();
        assertThat(client.reservation(seat.id()).complete(leases -> {})).isEqualTo(Reservation.Result.DONE);
        expect("WAITED seat 0", "ACQUIRED seat 0", "RELEASED seat 0");
    }
}
