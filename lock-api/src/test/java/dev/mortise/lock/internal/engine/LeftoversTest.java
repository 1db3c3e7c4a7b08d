package dev.mortise.lock.internal.engine;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Lease;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.TestAccess;
import dev.mortise.lock.VirtualTime;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.internal.engine.SimulatedClient.Fate;
import dev.mortise.lock.spi.Claim;
import java.time.Duration;
import java.util.Collections;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** A call that ends badly leaves no claim in the store, and no entry in the client. */
@ExtendWith(QuietLog.class)
class LeftoversTest {
    private static final Duration LEASE = ofSeconds(30);
    private static final LeaseOptions OPTIONS = new LeaseOptions(LEASE, Nanos.FOREVER);

    /** Long enough for a release and its first repeat, and too short for a lease to expire or be found leaked. */
    private static final Duration SOON = ofSeconds(3);

    private final VirtualTime world = new VirtualTime();
    private final InMemoryBackend store = new InMemoryBackend(world);
    private final SimulatedClient client = new SimulatedClient(0, world, store);

    /** How far an acquire has come when its caller leaves. */
    enum Stage {
        SENT,
        GRANTED,
        GRANT_RECEIVED
    }

    private boolean reached(Stage stage) {
        return switch (stage) {
            case SENT -> client.calls > 0;
            case GRANTED -> store.holder("n").isPresent();
            case GRANT_RECEIVED -> EngineContents.of(client.engine).startsWith("holds 1");
        };
    }

    private CompletableFuture<Optional<Lease>> acquire(Duration patience) {
        return client.engine.acquireAsync("n", OPTIONS, patience.toNanos());
    }

    private Lease hold() throws InterruptedException {
        return client.engine.acquire("n", OPTIONS, 0).orElseThrow();
    }

    private void assertFreeSoon() {
        world.advance(SOON);
        assertThat(store.holder("n")).isEmpty();
        assertClientForgets();
    }

    private void assertClientForgets() {
        world.advance(LEASE.multipliedBy(4));
        assertThat(EngineContents.of(client.engine))
                .isEqualTo("holds 0, lines 0, others 0, undos 0, heirs 0, alarms 0");
        assertThat(client.faults).isEmpty();
    }

    @ParameterizedTest
    @EnumSource
    void aGrantThatRacesAnInterruptIsReleased(Stage stage) {
        client.interrupted = () -> reached(stage);
        assertThatThrownBy(() -> client.engine.acquire("n", OPTIONS, Nanos.FOREVER))
                .isInstanceOf(InterruptedException.class);
        assertFreeSoon();
    }

    @ParameterizedTest
    @EnumSource
    void aGrantThatRacesACancelIsReleased(Stage stage) {
        CompletableFuture<?> call = acquire(LEASE);
        TestAccess.API.advanceUntil(world, () -> reached(stage));
        assertThat(call.cancel(true)).isTrue();
        assertFreeSoon();
    }

    /** Returns a waiter whose attempt was part of a release with this fate. */
    private CompletableFuture<Optional<Lease>> carriedAttempt(Fate fate, Duration patience)
            throws InterruptedException {
        Lease first = hold();
        CompletableFuture<Optional<Lease>> next = acquire(patience);
        client.fates.add(fate);
        first.close();
        return next;
    }

    @ParameterizedTest
    @EnumSource(names = {"REPLY_LOST", "BUG"})
    void aLostCarriedAttemptDoesNotBlockItsWaiter(Fate fate) throws Exception {
        CompletableFuture<Optional<Lease>> next = carriedAttempt(fate, LEASE);
        world.advance(SOON);
        assertThat(next).isCompletedWithValueMatching(Optional::isPresent);
        next.join().orElseThrow().close();
        assertFreeSoon();
    }

    @ParameterizedTest
    @EnumSource(names = {"REPLY_LOST", "REQUEST_LATE"})
    void aLostCarriedAttemptThatOutlastsItsWaiterIsReleased(Fate fate) throws Exception {
        CompletableFuture<?> next = carriedAttempt(fate, ofMillis(100));
        assertFreeSoon();
        assertThat(next).isDone();
    }

    @Test
    void aRefusedWaitLeavesNoEntry() throws Exception {
        store.acquire(Claim.of("n", "rival", LEASE), Duration.ZERO);
        assertThat(client.engine.acquire("n", OPTIONS, SOON.toNanos())).isEmpty();
        assertClientForgets();
    }

    @Test
    void aReleaseThatIsGivenUpLeavesNoEntry() throws Exception {
        Lease lease = hold();
        client.fates.addAll(Collections.nCopies(1_000, Fate.REQUEST_LOST));
        lease.close();
        assertClientForgets();
        assertThat(client.fates).as("the store never responded").isNotEmpty();
    }
}
