package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Interrupts the waits of the recipes, with real threads. */
class RecipeInterruptTest {
    private static final Duration LONG = Duration.ofMinutes(5);

    private final InMemoryBackend store = new InMemoryBackend();
    private final BlockingQueue<LockEvent> events = new LinkedBlockingQueue<>();
    private final LockClient rival = LockClient.builder(store).build();
    private final LockClient client =
            LockClient.builder(store).listener(events::add).build();

    @AfterEach
    void close() {
        client.close();
        rival.close();
    }

    /** Interrupts the call once it has tried this lock. */
    private void interruptAt(String lock, Callable<?> call) throws InterruptedException {
        FutureTask<?> task = new FutureTask<>(call);
        Thread thread = new Thread(task);
        thread.start();
        while (!events.take().name().startsWith(lock)) {
            assertThat(task).isNotDone();
        }
        thread.interrupt();
        assertThatThrownBy(task::get).hasCauseInstanceOf(InterruptedException.class);
    }

    @Test
    void anInterruptedWaitLeavesNoLockBehind() throws Exception {
        Lease permit = rival.permits("p", 2).acquire();
        interruptAt("p#wait", () -> client.permits("p", 2).tryAcquire(2, LONG));
        Lease reader = rival.shared("s").tryAcquireRead(LONG).orElseThrow();
        interruptAt("s#shared#permit", () -> client.shared("s").tryAcquireWrite(LONG));
        Lease work = rival.lock("e#once").acquire();
        interruptAt("e#once", () -> client.once("e", LONG).run(LONG, lease -> {}));
        List.of(permit, reader, work).forEach(Lease::close);

        await().until(() -> rival.holders("", 100).isEmpty());
    }

    @Test
    void anInterruptedCancelLeavesTheReservationToItsUser() throws Exception {
        Reservation seat = rival.lock("seat").tryReserve(LONG).orElseThrow();
        Reservation.Result result = seat.complete(leases -> {
            interruptAt(
                    "#reservation",
                    () -> client.reservation(seat.id()).withPatience(LONG).cancel());
            leases.ensureHeld();
        });
        assertThat(result).isEqualTo(Reservation.Result.DONE);
    }

    /** Each read fails as it does if an interrupt closes a virtual thread's socket, or else as in an outage. */
    private FutureTask<?> withFailingReads(RecipeCall recipe, Thread.Builder thread, boolean interrupts)
            throws InterruptedException {
        UnaryOperator<Object> failure = _ -> {
            if (interrupts) {
                Thread.currentThread().interrupt();
            }
            throw LockStoreException.transientFailure("memory", "connection lost", "retry", false, null);
        };
        LockBackend failing = ChangedBackend.of(ChangedBackend.of(store, "holder", failure), "advance", failure);
        try (LockClient caller = LockClient.builder(failing).build()) {
            FutureTask<?> task = new FutureTask<>(recipe.against(rival, caller));
            thread.start(task).join();
            return task;
        }
    }

    @ParameterizedTest
    @EnumSource
    void aVirtualThreadWhoseReadIsInterruptedGetsTheInterrupt(RecipeCall recipe) throws Exception {
        assertThatThrownBy(withFailingReads(recipe, Thread.ofVirtual(), true)::get)
                .hasCauseInstanceOf(InterruptedException.class);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aFailureThatNoInterruptHasCausedStaysAFailure(boolean isVirtual) throws Exception {
        Thread.Builder thread = isVirtual ? Thread.ofVirtual() : Thread.ofPlatform();
        assertThatThrownBy(withFailingReads(RecipeCall.PERMIT, thread, !isVirtual)::get)
                .hasCauseInstanceOf(LockStoreException.class);
    }

    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void anInterruptEndsAnEndlessWaitInVirtualTime() throws Exception {
        VirtualTime time = new VirtualTime();
        InMemoryBackend memory = new InMemoryBackend(time);
        try (LockClient holder = LockClient.builder(memory).time(time).build();
                LockClient waiter = LockClient.builder(memory).time(time).build();
                Lease lock = holder.lock("a").acquire();
                Lease permit = holder.permits("p", 1).acquire()) {
            time.schedule(LONG, Thread.currentThread()::interrupt);
            assertThatThrownBy(() -> waiter.lock("a").run(lease -> {})).isInstanceOf(InterruptedException.class);
            time.schedule(LONG, Thread.currentThread()::interrupt);
            assertThatThrownBy(waiter.permits("p", 1)::acquire).isInstanceOf(InterruptedException.class);

            assertThat(Thread.interrupted()).isFalse();
            assertThat(lock.release()).isTrue();
            assertThat(waiter.lock("a").tryRun(lease -> {})).isTrue();
        }
    }
}
