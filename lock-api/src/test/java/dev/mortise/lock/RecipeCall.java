package dev.mortise.lock;

import static java.time.Duration.ZERO;
import static java.time.Duration.ofHours;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.internal.Owners;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;

/** A call of each recipe that has no patience, and so retries no failed read. */
public enum RecipeCall {
    PERMIT,
    PERMITS,
    READ,
    WRITE,
    ONCE,
    JOB,
    RESERVE,
    EXTEND;

    /** Puts a holder of the rival in the call's way, so that the call reads the store. */
    Callable<?> against(LockClient rival, LockClient client) throws InterruptedException {
        String name = name();
        return switch (this) {
            case PERMIT -> {
                rival.permits(name, 1).acquire().onLoss(_ -> {});
                yield () -> client.permits(name, 1).tryRun(_ -> {});
            }
            case PERMITS -> () -> client.permits(name, 2).tryRun(2, ZERO, _ -> {});
            case READ, WRITE -> {
                rival.shared(name).tryAcquireWrite(ZERO).orElseThrow().onLoss(_ -> {});
                SharedLock lock = client.shared(name);
                yield () -> this == READ ? lock.tryAcquireRead(ZERO) : lock.tryAcquireWrite(ZERO);
            }
            case ONCE -> {
                var _ = rival.once(name, ofHours(1)).run(_ -> {});
                yield () -> client.once(name, ofHours(1)).run(_ -> {});
            }
            case JOB -> {
                rival.job(name).skipFor(ofHours(1));
                yield () -> client.job(name).tryAcquireAtMostEvery(ZERO);
            }
            case RESERVE -> {
                var _ = rival.lock(name).tryReserve(ofHours(1));
                yield () -> client.lock(name).tryReserve(ofHours(1));
            }
            case EXTEND -> {
                Reservation seat = rival.lock(name).tryReserve(ofHours(1)).orElseThrow();
                rival.lock("#reservation/" + Owners.digest(seat.id())).acquire().onLoss(_ -> {});
                yield () -> client.reservation(seat.id()).extend(ofHours(1));
            }
        };
    }

    /** Interrupts virtual threads that repeat the call, so that some interrupts arrive during a read. */
    public void assertInterruptsAreThrown(String uri) throws InterruptedException {
        try (LockClient rival = LockClient.connect(uri);
                LockClient client = LockClient.connect(uri)) {
            Callable<?> call = against(rival, client);
            for (int round = 0; round < 20; round++) {
                AtomicInteger calls = new AtomicInteger();
                FutureTask<Void> task = new FutureTask<>(() -> {
                    while (!Thread.interrupted()) {
                        call.call();
                        calls.incrementAndGet();
                    }
                    throw new InterruptedException();
                });
                Thread thread = Thread.startVirtualThread(task);
                await().pollInterval(Duration.ofMillis(2)).until(() -> calls.get() > 0 || task.isDone());
                thread.interrupt();
                assertThat(task)
                        .failsWithin(Duration.ofSeconds(30))
                        .withThrowableOfType(ExecutionException.class)
                        .withCauseInstanceOf(InterruptedException.class);
            }
        }
    }
}
