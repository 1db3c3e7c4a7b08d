package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.InCi;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.etcd.internal.transport.Failures;
import dev.mortise.lock.etcd.internal.transport.Transport;
import dev.mortise.lock.internal.Owners;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Holder;
import io.etcd.jetcd.api.TxnRequest;
import io.grpc.Status;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A revoked holder's marker lasts until its deadline, and then ends, whatever happens to the requests. */
@Thorough
class QuarantineTest extends InterceptedFixture {
    private static final Duration LEASE = Duration.ofSeconds(20);

    private Optional<Grant> tryAcquire(Claim claim) throws InterruptedException {
        return backend.acquire(claim, Duration.ZERO).grant();
    }

    private Optional<Grant> tryAcquire() throws InterruptedException {
        return tryAcquire(Holds.claim("a", LEASE));
    }

    private static void leaveOrphan(int seconds) {
        server.ctl("put", MARKERS + "crashed", "1:" + seconds);
    }

    private static String markerLease() {
        return server.ctl("get", "--prefix", MARKERS, "-w", "fields")
                .lines()
                .filter(line -> line.startsWith("\"Lease\""))
                .findFirst()
                .orElseThrow();
    }

    /** Handles the next transaction that moves the orphan to a lease. */
    private void onQuarantine(Function<TxnRequest, CompletableFuture<Transport.Result>> handler) {
        client.onTxn = request -> {
            if (request.getSuccessList().stream()
                    .noneMatch(op -> op.getRequestPut().getKey().toStringUtf8().endsWith("crashed"))) {
                return client.real.txn(request);
            }
            client.onTxn = client.real::txn;
            return handler.apply(request);
        };
    }

    private static <T> CompletableFuture<T> connectionLost() {
        return CompletableFuture.failedFuture(
                Failures.of(Status.UNAVAILABLE.asException(), "server", true, Failures.Kind.PLAIN));
    }

    @Test
    @InCi("a close after an early revocation")
    void releaseDuringCloseKeepsARevokedHoldersMarker() throws Exception {
        Grant held = tryAcquire().orElseThrow();
        server.revokeLeases();
        assertThat(backend.renew(List.of(held)).ended()).containsExactly(held);
        AtomicReference<Object> outcome = new AtomicReference<>();
        client.beforeClose = () -> {
            try {
                outcome.set(backend.release(held.claim()));
            } catch (RuntimeException e) {
                outcome.set(e.getMessage());
            }
        };
        backend.close();
        assertThat(server.count(MARKERS)).isEqualTo(1);
        assertThat(outcome.get()).asString().contains("closed");
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    @InCi("a resent acquire after an early revocation")
    void repeatedAcquireKeepsARevokedHoldersMarker(boolean lossKnown) throws Exception {
        Grant held = tryAcquire().orElseThrow();
        server.revokeLeases();
        if (lossKnown) {
            assertThat(backend.renew(List.of(held)).ended()).containsExactly(held);
        }
        assertThat(tryAcquire(held.claim())).isEmpty();
        assertThat(server.count(MARKERS)).isEqualTo(1);
        assertThat(backend.holder("a")).isEmpty();
        clock.addAndGet(LEASE.toNanos());
        await().ignoreExceptions().until(() -> tryAcquire(held.claim()).isPresent());
    }

    @Test
    void aQuarantineIsShownUntilTheLockIsFree() throws Exception {
        assertThat(backend.quarantined("a")).isEmpty();
        leaveOrphan(4);
        LockClient locks = LockClient.builder(backend).build();
        Holder former = locks.status("a").orElseThrow();
        assertThat(former.state()).isEqualTo(Holder.State.QUARANTINED);
        assertThat(former.owner()).isEqualTo("crashed");
        assertThat(former.rest()).isLessThanOrEqualTo(Duration.ofSeconds(4));
        assertThat(tryAcquire()).isEmpty();

        await().until(() -> locks.status("a").isEmpty());
        assertThat(tryAcquire()).isPresent();
        assertThat(backend.quarantined("a")).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aBrokenLockEndsWithoutAQuarantine(boolean fixed) throws Exception {
        String uri = "etcd://127.0.0.1:" + server.port() + "?lease=6s";
        try (LockClient locks = LockClient.connect(uri)) {
            Lease lease = (fixed ? locks.lock("a").holdFor(locks.lease()) : locks.lock("a")).acquire();
            if (fixed) {
                await().until(() -> lease.remaining().toSeconds() < 3);
            }
            String owner = locks.holder("a").orElseThrow().owner();
            try (LockClient operator = LockClient.connect(uri)) {
                operator.revoke("a", owner);
            }
            Holder broken = locks.status("a").orElseThrow();
            assertThat(broken.state()).isEqualTo(Holder.State.BROKEN);
            assertThat(broken.rest().toSeconds())
                    .isLessThanOrEqualTo(Owners.has(owner, Owners.Flag.NEVER_RENEWED) ? 3 : 6);

            await().until(() -> locks.holder("a").isEmpty());
            assertThat(lease.isHeld()).isFalse();
            await().atMost(Duration.ofSeconds(3)).until(() -> locks.status("a").isEmpty());
        }
    }

    @Test
    void lostResponseStillStartsTheQuarantine() throws Exception {
        leaveOrphan(2);
        long found = System.nanoTime();
        onQuarantine(request -> client.real.txn(request).thenCompose(result -> connectionLost()));
        assertThat(tryAcquire()).isEmpty();
        await().until(() -> server.count(MARKERS) == 0);
        assertThat(System.nanoTime() - found).isGreaterThan(TimeUnit.SECONDS.toNanos(2));
    }

    @Test
    void interruptedCallerLeavesTheOrphanToTheNext() throws Exception {
        leaveOrphan(3600);
        String permanent = markerLease();
        AtomicReference<TxnRequest> delayed = new AtomicReference<>();
        onQuarantine(request -> {
            delayed.set(request);
            Thread.currentThread().interrupt();
            return new CompletableFuture<>();
        });
        assertThatThrownBy(this::tryAcquire).isInstanceOf(InterruptedException.class);
        assertThat(markerLease()).isEqualTo(permanent);
        assertThat(tryAcquire()).isEmpty();
        String expiring = markerLease();
        assertThat(expiring).isNotEqualTo(permanent);
        client.real.txn(delayed.get()).join();
        assertThat(markerLease()).as("after the delayed request").isEqualTo(expiring);
    }

    @Test
    void pausedCallerWhoseLeaseExpiredGrantsAnother() throws Exception {
        leaveOrphan(3600);
        String permanent = markerLease();
        onQuarantine(request -> {
            server.revokeLeases();
            return client.real.txn(request);
        });
        assertThat(tryAcquire()).isEmpty();
        assertThat(markerLease()).isNotEqualTo(permanent);
    }

    @Test
    void quarantineSurvivesARestart() throws Exception {
        leaveOrphan(3);
        long found = System.nanoTime();
        assertThat(tryAcquire()).isEmpty();
        server.kill();
        server.start();
        await().atMost(Duration.ofSeconds(30))
                .ignoreExceptions()
                .until(() -> tryAcquire().isPresent());
        assertThat(System.nanoTime() - found).isGreaterThan(TimeUnit.SECONDS.toNanos(3));
    }

    @Test
    void sweepRetriesAfterALostRequest() {
        leaveOrphan(1);
        onQuarantine(request -> connectionLost());
        clock.addAndGet(TimeUnit.SECONDS.toNanos(30));
        await().until(() -> server.count(MARKERS) == 0);
    }

    /** The first renewal of a reservation's body writes its marker a second time. */
    @Test
    void oneStatusFreesANameWhoseOrphanWasRewritten() throws Exception {
        leaveOrphan(4);
        leaveOrphan(4);
        try (LockClient operator = LockClient.connect("etcd://127.0.0.1:" + server.port())) {
            assertThat(operator.status("a").map(Holder::state)).contains(Holder.State.QUARANTINED);
        }
        await().atMost(Duration.ofSeconds(30)).until(() -> server.count(MARKERS) == 0);
        assertThat(tryAcquire()).isPresent();
    }
}
