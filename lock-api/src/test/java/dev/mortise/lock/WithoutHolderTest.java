package dev.mortise.lock;

import static java.time.Duration.ZERO;
import static java.time.Duration.ofHours;
import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

/** A third party's backend that does not implement {@code holder}. */
class WithoutHolderTest {
    private final VirtualTime time = new VirtualTime();
    private final InMemoryBackend store = new InMemoryBackend(time);

    @AutoClose
    private final LockClient locks = client();

    @AutoClose
    private final LockClient rival = client();

    private LockClient client() {
        return LockClient.builder(ChangedBackend.withoutHolder(store))
                .time(time)
                .build();
    }

    @Test
    void noHeldLockIsReportedAsFree() throws Exception {
        String ticket = rival.lock("a").acquire().detach();
        String owner = store.holder("a").orElseThrow().owner();
        try (Election election = locks.lock("a").elect(lease -> {})) {
            List<ThrowingCallable> reports = List.of(
                    () -> locks.holder("a"),
                    () -> locks.status("a"),
                    () -> locks.revoke("a", owner),
                    () -> locks.lock("a").checkTicket(ticket),
                    election::leader);
            assertThat(reports)
                    .allSatisfy(report -> assertThatThrownBy(report)
                            .isInstanceOf(UnsupportedOperationException.class)
                            .hasMessageContaining("lacks holder()"));
        }
    }

    @Test
    void aWaiterTimesOutOrGetsTheLock() throws Exception {
        Lease held = rival.lock("a").acquire();
        assertThat(locks.lock("a").tryAcquire(ofSeconds(1))).isEmpty();
        time.schedule(ofSeconds(1), held::close);
        assertThat(locks.lock("a").tryRun(ofSeconds(5), lease -> {})).isTrue();
    }

    /** The client asks the store for the holder, to tell an outage from a call that only waits there. */
    @Test
    void aWaiterBehindABlockedCallFindsTheLockHeld() throws Exception {
        FlakyBackend queueing = new FlakyBackend(new InMemoryBackend());
        queueing.blocks = true;
        try (LockClient client =
                LockClient.builder(ChangedBackend.withoutHolder(queueing)).build()) {
            CompletableFuture<Boolean> head = client.lock("a").tryRunAsync(ofHours(1), lease -> completedFuture(1));
            assertThat(client.lock("a").tryAcquire(ofMillis(1))).isEmpty();
            head.cancel(true);
        }
    }

    @Test
    void aJobRunsOnceAndIsSkippedWhileItsLockIsHeld() throws Exception {
        try (Lease held = rival.lock("job").acquire()) {
            assertThat(locks.job("job").atMostEvery(ofHours(1), ZERO, lease -> {}))
                    .isNotEqualTo(Outcome.RAN);
        }
        assertThat(locks.job("job").untilDoneEvery(ofHours(1), ZERO, lease -> {}))
                .isEqualTo(Outcome.RAN);
        assertThat(rival.job("job").untilDoneEvery(ofHours(1), ZERO, lease -> {}))
                .isNotEqualTo(Outcome.RAN);
    }

    @Test
    void permitsAreCounted() throws Exception {
        try (Lease first = rival.permits("a", 2).tryAcquire(ZERO).orElseThrow()) {
            try (Lease second = locks.permits("a", 2).tryAcquire(ofSeconds(1)).orElseThrow()) {
                assertThat(locks.permits("a", 2).tryAcquire(ofSeconds(1))).isEmpty();
            }
        }
    }

    @Test
    void readersShareALockAndExcludeAWriter() throws Exception {
        try (Lease reader = rival.shared("a").tryAcquireRead(ZERO).orElseThrow()) {
            assertThat(locks.shared("a").tryRead(ofSeconds(1), lease -> {})).isTrue();
            assertThat(locks.shared("a").tryWrite(ofSeconds(1), lease -> {})).isFalse();
        }
        assertThat(locks.shared("a").tryWrite(ofSeconds(1), lease -> {})).isTrue();
    }

    @Test
    void aTicketIsAdoptedOnce() throws Exception {
        String ticket = rival.lock("a").acquire().detach();
        try (Lease adopted = locks.lock("a").adopt(ticket).orElseThrow()) {
            assertThat(rival.lock("a").adopt(ticket)).isEmpty();
        }
    }

    @Test
    void onceIsRefusedBeforeItsBodyAndLeavesNoLock() {
        assertThatThrownBy(() -> locks.once("event", ofHours(1)).run(lease -> {
                    throw new AssertionError("the body ran");
                }))
                .isInstanceOf(IllegalStateException.class)
                .hasMessageContaining("lacks holder()");
        assertThat(store.holders("", 10)).isEmpty();
    }
}
