package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.etcd.Clients.Via;
import dev.mortise.lock.etcd.internal.transport.Connections;
import dev.mortise.lock.etcd.internal.transport.Ops;
import dev.mortise.lock.etcd.internal.transport.Transport;
import dev.mortise.lock.internal.Owners;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.api.TxnRequest;
import io.etcd.jetcd.op.Cmp;
import io.grpc.Status;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongSupplier;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A ticket ends by itself after one lease, and an heir keeps others out whatever happens to its requests. */
class HandoverTest extends InterceptedFixture {
    private static final Duration SHORT = Duration.ofSeconds(3);
    private static final Duration LONG = Duration.ofMinutes(10);

    private static Optional<Grant> tryAcquire(LockBackend by, String name, Duration lease) throws InterruptedException {
        return by.acquire(Holds.claim(name, lease), Duration.ZERO).grant();
    }

    private Grant heldElsewhere(Duration lease) throws InterruptedException {
        return tryAcquire(clients.backend(Via.URI, server.port()), "a", lease).orElseThrow();
    }

    private void loseNextResponse(Status status) {
        client.onNextWrite(request -> client.real.txn(request).thenCompose(result -> Intercepted.failure(status)));
    }

    @ParameterizedTest
    @EnumSource
    @Thorough
    void anAbandonedTicketEndsWithoutAQuarantineWhileItsClientRenewsOthers(Via via) throws Exception {
        LockBackend holder = clients.backend(via, server.port());
        Grant other = tryAcquire(holder, "b", SHORT).orElseThrow();
        Grant ticket = tryAcquire(holder, "a", SHORT).orElseThrow();
        long detached = System.nanoTime();
        holder.detached(ticket);

        await().atMost(Duration.ofSeconds(20)).until(() -> {
            assertThat(holder.renew(List.of(other)).live()).hasSize(1);
            return server.count("mortise//a/") == 0;
        });

        assertThat(System.nanoTime() - detached).isGreaterThan(SHORT.toNanos());
        assertThat(tryAcquire(backend, "a", SHORT)).isPresent();
    }

    @ParameterizedTest
    @EnumSource
    @Thorough
    void aTicketAndAMarkSurviveTheirClientAndARestart(Via via) throws Exception {
        LockBackend holder = clients.backend(via, server.port());
        Grant ticket = tryAcquire(holder, "a", LONG).orElseThrow();
        holder.detached(ticket);
        assertThat(holder.advance(Holds.claim("a", LONG), 0, 7)).isEmpty();
        holder.close();

        server.kill();
        server.start();

        LockBackend next = clients.backend(via, server.port());
        assertThat(next.advance(Holds.claim("a", LONG), -1, 1)).hasValue(7);
        assertThat(next.holder("a").orElseThrow().token()).isEqualTo(ticket.token());
        assertThat(next.adopt(ticket, Holds.claim("a", LONG)).orElseThrow().token())
                .isGreaterThan(ticket.token());
    }

    private Grant adoptWithDeadline() throws InterruptedException {
        return adoptWithDeadline(backend);
    }

    private Grant adoptWithDeadline(LockBackend by) throws InterruptedException {
        String owner = Owners.tagged("test~" + "A".repeat(22), new Owners.Tag(Owners.State.IN_USE, "", Instant.now()));
        return by.adopt(heldElsewhere(LONG), Claim.of("a", owner, LONG)).orElseThrow();
    }

    /** The end of the etcd lease stands for a crash, or for a paused leader's early revocation. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void anHeirWithADeadlineNeedsAQuarantineOnlyOnceItIsRenewed(boolean renewed) throws Exception {
        Grant heir = adoptWithDeadline();
        if (renewed) {
            loseNextResponse(Status.UNAVAILABLE);
            assertThat(backend.renew(List.of(heir)).live()).hasSize(1);
        }

        server.revokeLeases();

        assertThat(tryAcquire(clients.backend(Via.URI, server.port()), "a", LONG)
                        .isPresent())
                .isEqualTo(!renewed);
    }

    @Test
    void detachingAnHeirWithADeadlineSendsNothing() throws Exception {
        Grant heir = adoptWithDeadline();

        assertCost(0, 0, () -> backend.detached(heir));

        backend.close();
        assertThat(server.count(MARKERS)).isEqualTo(1);
    }

    /** A request that failed here would end the reservation. */
    @Test
    void detachingAnHeirWithADeadlineSendsNothingAfterAnUnansweredCreate() throws Exception {
        AtomicReference<TxnRequest> delayed = new AtomicReference<>();
        client.onNextWrite(request -> {
            delayed.set(request);
            return Intercepted.failure(Status.UNAVAILABLE);
        });
        Grant heir = adoptWithDeadline();

        assertCost(0, 0, () -> backend.detached(heir));

        assertThat(backend.release(heir.claim())).isTrue();
        assertThat(client.real.txn(delayed.get()).join().succeeded()).isFalse();
    }

    /** Closing reads the clock after it has looked up a claim, so the detach runs between that and the cleanup. */
    @Test
    void closingDuringTheDetachOfAnHeirWithADeadlineLeavesItsClaim() throws Exception {
        ThreadLocal<Runnable> onClockRead = ThreadLocal.withInitial(() -> () -> {});
        LongSupplier ticker = () -> {
            Runnable action = onClockRead.get();
            onClockRead.remove();
            action.run();
            return 0;
        };
        Grant heir;
        try (LockBackend closing = connect(ticker).backend) {
            heir = adoptWithDeadline(closing);
            onClockRead.set(
                    () -> assertThatThrownBy(() -> closing.detached(heir)).hasMessageContaining("closed"));
        }

        assertThat(backend.holder("a").map(Holder::token)).contains(heir.token());
    }

    @Test
    void aRenewalInFlightLeavesATicketAlone() throws Exception {
        Grant ticket = tryAcquire(backend, "a", LONG).orElseThrow();
        client.once(request -> {
            backend.detached(ticket);
            return client.real.txn(request);
        });

        assertThat(backend.renew(List.of(ticket)).live()).isEmpty();

        assertThat(backend.holder("a").map(Holder::token)).contains(ticket.token());
    }

    /** While the keeper removes an expired claim, its iterator already has the next one. */
    @Test
    void theKeeperLeavesTicketsAloneThatWereDetachedDuringItsPass() throws Exception {
        List<Grant> tickets = new ArrayList<>();
        for (int i = 0; i < 30; i++) {
            tickets.add(tryAcquire(backend, "ticket" + i, LONG).orElseThrow());
        }
        assertThat(tryAcquire(backend, "expires", Duration.ofMinutes(1))).isPresent();
        CountDownLatch passed = new CountDownLatch(1);
        client.onNextWrite(request -> {
            tickets.forEach(backend::detached);
            // The sweep, which only reads, ends the pass.
            client.onTxn = later -> {
                if (later.getSuccess(0).hasRequestRange()) {
                    passed.countDown();
                }
                return client.real.txn(later);
            };
            return client.real.txn(request);
        });

        clock.addAndGet(TimeUnit.MINUTES.toNanos(2));

        await().until(() -> EtcdBackendTest.claimCount(backend) == 0);
        clock.addAndGet(TimeUnit.MINUTES.toNanos(1));
        assertThat(passed.await(30, TimeUnit.SECONDS)).isTrue();
        assertThat(backend.holders("", 100)).hasSameSizeAs(tickets);
    }

    @Test
    void aTicketIsNotKeptOrRemovedByItsClient() throws Exception {
        Grant ticket = tryAcquire(backend, "a", LONG).orElseThrow();
        loseNextResponse(Status.UNAVAILABLE);
        Thread.currentThread().interrupt();
        Grant successor;
        try {
            successor = backend.adopt(ticket, Holds.claim("a", LONG)).orElseThrow();
            loseNextResponse(Status.UNAVAILABLE);
            backend.detached(successor);
        } finally {
            assertThat(Thread.interrupted()).isTrue();
        }

        await().until(() -> EtcdBackendTest.claimCount(backend) == 0);
        assertThat(backend.holder("a").orElseThrow().token()).isEqualTo(successor.token());
    }

    @Test
    void aDelayedCreateCannotBringADetachedClaimBack() throws Exception {
        AtomicReference<TxnRequest> delayed = new AtomicReference<>();
        client.onNextWrite(request -> {
            delayed.set(request);
            return Intercepted.failure(Status.UNAVAILABLE);
        });
        Grant ticket = tryAcquire(backend, "a", LONG).orElseThrow();
        backend.detached(ticket);
        assertThat(backend.release(backend.adopt(ticket, Holds.claim("a", LONG))
                        .orElseThrow()
                        .claim()))
                .isTrue();

        assertThat(client.real.txn(delayed.get()).join().succeeded()).isFalse();
    }

    @Test
    void costsAreAsDocumented() throws Exception {
        Grant ticket = tryAcquire(backend, "a", LONG).orElseThrow();

        assertCost(1, 1, () -> backend.detached(ticket));
        assertCost(
                2,
                1,
                () -> assertThat(backend.adopt(ticket, Holds.claim("a", LONG))).isPresent());
        assertCost(
                1,
                0,
                () -> assertThat(backend.adopt(ticket, Holds.claim("a", LONG))).isEmpty());
        assertCost(2, 0, () -> backend.advance(Holds.claim("a", LONG), 0, 1));
        assertCost(1, 0, () -> backend.advance(Holds.claim("a", LONG), 0, 1));
        assertCost(1, 0, () -> backend.holders("", 10));
    }

    private static void assertCost(int transactions, int grants, Runnable call) {
        long txnsBefore = server.calls("Txn");
        long grantsBefore = server.calls("LeaseGrant");
        call.run();
        assertThat(server.calls("Txn") - txnsBefore).isEqualTo(transactions);
        assertThat(server.calls("LeaseGrant") - grantsBefore).isEqualTo(grants);
    }

    @Test
    void detachingALostClaimFails() throws Exception {
        Grant held = tryAcquire(backend, "a", LONG).orElseThrow();
        server.revokeLeases();

        assertThatThrownBy(() -> backend.detached(held))
                .isInstanceOf(LockStoreException.class)
                .hasMessageContaining("has ended");
        assertThat(server.count("mortise//a/")).isZero();
    }

    @Test
    void anHeirsMarkerOutlastsAnEarlyRevocation() throws Exception {
        assertThat(backend.adopt(heldElsewhere(LONG), Holds.claim("a", LONG))).isPresent();
        server.revokeLeases();

        assertThat(tryAcquire(clients.backend(Via.URI, server.port()), "a", LONG))
                .isEmpty();
    }

    @Test
    void aRetryAfterALostResponseRestartsTheLease() throws Exception {
        Grant held = heldElsewhere(LONG);
        Claim heir = Holds.claim("a", LONG);
        loseNextResponse(Status.DATA_LOSS);
        assertThatThrownBy(() -> backend.adopt(held, heir))
                .isInstanceOfSatisfying(
                        LockStoreException.class,
                        e -> assertThat(e.mayHaveTakenEffect()).isTrue());
        long token = backend.holder("a").orElseThrow().token();
        clock.addAndGet(TimeUnit.SECONDS.toNanos(1));

        assertThat(backend.adopt(held, Holds.claim("a", LONG))).isEmpty();
        assertThat(backend.adopt(held, heir).orElseThrow())
                .returns(token, Grant::token)
                .returns(clock.get(), Grant::since);
    }

    /** The replaced holder may still be working. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void anHeirWithAnUnknownOutcomeIsNeverDeleted(boolean closes) throws Exception {
        Grant held = heldElsewhere(LONG);
        loseNextResponse(Status.DATA_LOSS);
        assertThatThrownBy(() -> backend.adopt(held, Holds.claim("a", LONG))).isInstanceOf(LockStoreException.class);

        if (!closes) {
            clock.addAndGet(LONG.toNanos());
            await().until(() -> EtcdBackendTest.claimCount(backend) == 0);
        }
        backend.close();

        assertThat(server.count("mortise//a")).isEqualTo(2);
    }

    @Test
    void anHeirStaysForALeaseFromTheTakeoverAndNotFromItsGrant() throws Exception {
        Grant held = heldElsewhere(LONG);
        client.onNextWrite(request -> {
            clock.addAndGet(LONG.toNanos() / 5);
            return client.real.txn(request);
        });
        Grant heir = backend.adopt(held, Holds.claim("a", LONG)).orElseThrow();

        clock.set(Holds.deadline(heir) + LONG.toNanos() / 10);
        backend.close();

        assertThat(server.count(MARKERS)).isEqualTo(1);
    }

    @Test
    void aPausedHeirWhoseLeaseExpiredGrantsAnother() throws Exception {
        Grant held = heldElsewhere(LONG);
        client.onNextWrite(request -> {
            long leaseId = request.getSuccessList().stream()
                    .mapToLong(op -> op.getRequestPut().getLease())
                    .max()
                    .orElseThrow();
            server.ctl("lease", "revoke", Long.toHexString(leaseId));
            return client.real.txn(request);
        });

        Grant heir = backend.adopt(held, Holds.claim("a", LONG)).orElseThrow();

        assertThat(backend.renew(List.of(heir)).live()).hasSize(1);
    }

    /** The takeover succeeds, and the heir's lease ends before this response to it arrives. */
    private void respondLate(UnaryOperator<CompletableFuture<Transport.Result>> response) {
        client.onNextWrite(request -> {
            CompletableFuture<Transport.Result> takeover = client.real.txn(request);
            assertThat(takeover.join().succeeded()).isTrue();
            server.revokeLeases();
            clock.addAndGet(2 * LONG.toNanos());
            return response.apply(takeover);
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aLateTakeoverReturnsItsExpiredGrant(boolean retry) throws Exception {
        Grant held = heldElsewhere(LONG);
        Claim heir = Holds.claim("a", LONG);
        if (retry) {
            client.onNextWrite(request -> Intercepted.failure(Status.DATA_LOSS));
            assertThatThrownBy(() -> backend.adopt(held, heir)).isInstanceOf(LockStoreException.class);
        }
        long before = clock.get();
        respondLate(takeover -> takeover);

        Grant expired = backend.adopt(held, heir).orElseThrow();

        assertThat(expired.token()).isGreaterThan(held.token());
        assertThat(expired.since()).isEqualTo(before);
        assertThat(backend.renew(List.of(expired)).live()).isEmpty();
    }

    @Test
    void aResentTakeoverWhoseHeirHasExpiredHasAnUnknownOutcome() throws Exception {
        Grant held = heldElsewhere(LONG);
        Claim heir = Holds.claim("a", LONG);
        respondLate(takeover -> Intercepted.failure(Status.UNAVAILABLE));

        assertThatThrownBy(() -> backend.adopt(held, heir)).isInstanceOfSatisfying(LockStoreException.class, e -> {
            assertThat(e.isTransient()).isTrue();
            assertThat(e.mayHaveTakenEffect()).isTrue();
        });
        assertThat(backend.adopt(held, heir)).isEmpty();
    }

    /** The holder renews after the heir's lease has started, so it relies on the lock for longer than that lease. */
    @Test
    @Thorough
    void aBreakWhoseResponseOutlastsTheLeaseAdmitsNobodyBeforeTheHoldersDeadline() throws Exception {
        LockBackend holder = clients.backend(Via.URI, server.port());
        LockBackend rival = clients.backend(Via.URI, server.port());
        Intercepted slow = new Intercepted(
                List.of(new Connections.Address("127.0.0.1", server.port())),
                BackendContext.of(System::nanoTime, Duration.ofMinutes(2)));
        try (LockClient breaker = LockClient.builder(slow.backend).build()) {
            Grant held = tryAcquire(holder, "a", Duration.ofSeconds(6)).orElseThrow();
            AtomicReference<Grant> renewed = new AtomicReference<>();
            slow.onNextWrite(request -> {
                await().during(SHORT)
                        .untilAsserted(() -> renewed.set(
                                List.copyOf(holder.renew(List.of(held)).live()).get(0)));
                Transport.Result takeover = slow.real.txn(request).join();
                await().atMost(Duration.ofSeconds(30)).until(() -> server.count("mortise//a/") == 0);
                return CompletableFuture.completedFuture(takeover);
            });

            assertThat(breaker.revoke("a", held.owner())).isPresent();

            assertThat(rival.acquire(Holds.claim("a", LONG), Duration.ofSeconds(60))
                            .grant())
                    .isPresent();
            assertThat(System.nanoTime() - Holds.deadline(renewed.get())).isPositive();
        }
    }

    @Test
    void aDelayedTakeoverHasNoEffectAfterTheHeirsRelease() throws Exception {
        Grant held = heldElsewhere(LONG);
        Claim heir = Holds.claim("a", LONG);
        AtomicReference<TxnRequest> delayed = new AtomicReference<>();
        client.onNextWrite(request -> {
            delayed.set(request);
            client.once(resent -> Intercepted.failure(Status.DATA_LOSS));
            return Intercepted.failure(Status.UNAVAILABLE);
        });
        assertThatThrownBy(() -> backend.adopt(held, heir)).isInstanceOf(LockStoreException.class);
        assertThat(backend.release(heir)).isFalse();

        assertThat(client.real.txn(delayed.get()).join().succeeded()).isFalse();
    }

    @Test
    void aWaitersPlaceCannotBeAdopted() throws Exception {
        Grant held = heldElsewhere(LONG);
        Transport.Result waiter = client.real
                .txn(TxnRequest.newBuilder()
                        .addSuccess(Ops.put("mortise//a/waiter", "1:30", 0))
                        .build())
                .join();

        assertThat(backend.adopt(
                        Claim.of("a", "waiter", LONG).granted(LONG, waiter.revision(), 0), Holds.claim("a", LONG)))
                .isEmpty();
        assertThat(backend.holder("a").orElseThrow().token()).isEqualTo(held.token());
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    @Thorough
    void aBrokenLockStaysClosedUntilItsHoldersDeadline(boolean breakerCloses) throws Exception {
        LockBackend holder = clients.backend(Via.URI, server.port());
        LockBackend breaker = clients.backend(Via.JETCD, server.port());
        LockBackend rival = clients.backend(Via.URI, server.port());
        Grant held = tryAcquire(holder, "a", SHORT).orElseThrow();

        Duration lease = breaker.holder("a").orElseThrow().lease().orElseThrow();
        Grant heir = breaker.adopt(held, Holds.claim("a", lease)).orElseThrow();
        assertThat(breaker.renew(List.of(heir)).live()).hasSize(1);
        if (breakerCloses) {
            breaker.close();
        }
        assertThat(holder.renew(List.of(held)).ended()).hasSize(1);
        assertThat(holder.release(held.claim())).isFalse();

        assertThat(rival.acquire(Holds.claim("a", LONG), Duration.ofSeconds(30)).grant())
                .isPresent();
        assertThat(System.nanoTime() - Holds.deadline(held)).isPositive();
    }

    @Test
    void theFencePassesFromTheHolderToTheHeir() throws Exception {
        try (Client jetcd =
                Client.builder().endpoints("http://127.0.0.1:" + server.port()).build()) {
            EtcdFence fence = new EtcdFence(jetcd);
            Grant ticket = tryAcquire(backend, "a", LONG).orElseThrow();
            Cmp former = fence.of("a", ticket.token()).orElseThrow();
            backend.detached(ticket);

            Grant heir = backend.adopt(ticket, Holds.claim("a", LONG)).orElseThrow();

            Cmp current = fence.of("a", heir.token()).orElseThrow();
            assertThat(fence.of("a", ticket.token())).isEmpty();
            assertThat(jetcd.getKVClient().txn().If(former).commit().get().isSucceeded())
                    .isFalse();
            assertThat(jetcd.getKVClient().txn().If(current).commit().get().isSucceeded())
                    .isTrue();
        }
    }
}
