package dev.mortise.lock.internal.engine;

import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.FlakyBackend;
import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.VirtualTime;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Closing a client while its leases are in use. */
@Timeout(60)
class ShutdownTest {
    private final FlakyBackend store = new FlakyBackend(new InMemoryBackend());
    private final CompletableFuture<Lease> entered = new CompletableFuture<>();
    private final CountDownLatch mayReturn = new CountDownLatch(1);

    private LockClient client(Duration callTimeout) {
        return LockClient.builder(store)
                .lease(Duration.ofHours(1))
                .callTimeout(callTimeout)
                .build();
    }

    private Future<String> startBody(LockClient client) {
        FutureTask<String> call = new FutureTask<>(() -> client.lock("a").call(lease -> {
            entered.complete(lease);
            mayReturn.await();
            return "done";
        }));
        new Thread(call).start();
        entered.join();
        return call;
    }

    @Test
    void holderIsNotifiedBeforeTheRelease() throws Exception {
        LockClient client = client(ofSeconds(600));
        Lease lease = client.lock("a").acquire();
        AtomicBoolean heldInCallback = new AtomicBoolean();
        lease.onLoss(loss -> {
            client.close();
            heldInCallback.set(store.holder("a").isPresent());
        });
        client.close();
        assertThat(heldInCallback).isTrue();
        assertThat(store.holder("a")).isEmpty();
        assertThatThrownBy(lease::ensureHeld)
                .isInstanceOf(LeaseLostException.class)
                .hasMessageContaining("client was closed");
    }

    @Test
    void closeWaitsForABodyThatStops() {
        LockClient client = client(ofSeconds(600));
        Future<String> call = startBody(client);
        entered.join().onLoss(loss -> mayReturn.countDown());
        client.close();
        assertThat(store.holder("a")).isEmpty();
        assertThat(store.closed).isTrue();
        assertThatThrownBy(call::get).hasCauseInstanceOf(LeaseLostException.class);
    }

    @Test
    void bodyThatRunsOnKeepsItsClaimAndItsSession() throws Exception {
        LockClient client = client(Duration.ofMillis(100));
        Future<String> call = startBody(client);
        Lease other = client.lock("b").acquire();
        client.close();
        assertThat(List.of(entered.join(), other)).noneMatch(Lease::isHeld);
        await().until(() -> store.holder("b").isEmpty());
        assertThat(store.holder("a")).isPresent();
        assertThat(store.closed).isFalse();
        mayReturn.countDown();
        assertThatThrownBy(call::get).hasCauseInstanceOf(LeaseLostException.class);
        await().until(() -> store.closed && store.holder("a").isEmpty());
    }

    @Test
    void waitInsideABodyEndsAlthoughTheBackendIsStillOpen() {
        LockClient client = client(ofSeconds(600));
        new Thread(() -> {
                    await().until(() -> store.patiences.size() == 2);
                    client.close();
                })
                .start();
        assertThatThrownBy(() -> client.lock("a").run(lease -> {
                    store.blocks = true;
                    client.lock("b").acquire().close();
                }))
                .isInstanceOf(IllegalStateException.class)
                .hasMessageContaining("closed");
        assertThat(Thread.interrupted()).isFalse();
        await().until(() -> store.closed);
    }

    @Test
    void bodyThatClosesItsClientKeepsTheClaimUntilTheDeadline() {
        VirtualTime time = new VirtualTime();
        FlakyBackend virtual = new FlakyBackend(new InMemoryBackend(time));
        LockClient client = LockClient.builder(virtual).time(time).build();
        assertThatThrownBy(() -> client.lock("a").run(lease -> {
                    client.close();
                    assertThat(time.nanoTime()).isZero();
                    time.advance(ofSeconds(29));
                    assertThat(virtual.holder("a")).isPresent();
                    time.advance(ofSeconds(1));
                    assertThat(virtual.holder("a")).isEmpty();
                    assertThat(virtual.closed).isTrue();
                }))
                .isInstanceOf(LeaseLostException.class);
    }

    @Test
    void interruptedThreadClosesDuringAnOutage() throws Exception {
        LockClient client = client(ofSeconds(600));
        Lease lease = client.lock("a").acquire();
        store.goDown();
        Thread.currentThread().interrupt();
        client.close();
        assertThat(Thread.interrupted()).isTrue();
        assertThat(lease.isHeld()).isFalse();
        assertThat(store.closed).isTrue();
    }
}
