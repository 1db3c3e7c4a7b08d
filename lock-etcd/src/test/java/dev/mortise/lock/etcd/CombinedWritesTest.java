package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.etcd.internal.transport.Connections;
import dev.mortise.lock.etcd.internal.transport.Transport.Result;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import io.etcd.jetcd.api.TxnRequest;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Calls that share a request have the results that they would have alone. */
@Thorough
class CombinedWritesTest extends InterceptedFixture {
    private static final Duration LONG = Duration.ofMinutes(2);

    private final Intercepted busy = new Intercepted(
            List.of(new Connections.Address("127.0.0.1", server.port())), BackendContext.of(clock::get, LONG));

    @AutoClose
    private final LockBackend locks = busy.backend;

    @AutoClose("shutdownNow")
    private final ExecutorService pool = Executors.newCachedThreadPool();

    /** The requests that had several calls. */
    private final List<TxnRequest> shared = new CopyOnWriteArrayList<>();

    private final List<Thread> threads = new ArrayList<>();

    /** Handles the first of {@link #shared}. */
    private volatile Function<TxnRequest, CompletableFuture<Result>> firstShared = busy.real::txn;

    private static List<Claim> claims(String prefix, int count) {
        return IntStream.range(0, count)
                .mapToObj(i -> Holds.claim(prefix + i, LONG))
                .toList();
    }

    private <T> FutureTask<T> start(Callable<T> call) {
        FutureTask<T> task = new FutureTask<>(call);
        threads.add(EtcdStore.inAThread(task));
        return task;
    }

    private interface Step<T> {
        T run(Claim claim) throws Exception;
    }

    /** Stalls three calls, which occupy the lone request and both senders, until the others have queued behind them. */
    private <T> List<FutureTask<T>> together(List<Claim> plugs, List<Claim> claims, Step<T> step) throws Exception {
        CompletableFuture<Boolean> network = new CompletableFuture<>();
        AtomicInteger stalled = new AtomicInteger();
        shared.clear();
        threads.clear();
        busy.onTxn = request -> {
            if (request.getSuccess(0).hasRequestTxn() && request.getSuccessCount() > 1) {
                shared.add(request);
                return shared.size() == 1 ? firstShared.apply(request) : busy.real.txn(request);
            }
            stalled.incrementAndGet();
            return network.thenComposeAsync(open -> busy.real.txn(request));
        };
        List<FutureTask<T>> plugged = new ArrayList<>();
        for (Claim plug : plugs) {
            plugged.add(start(() -> step.run(plug)));
            await().until(() -> stalled.get() == plugged.size());
        }
        List<FutureTask<T>> calls =
                claims.stream().map(claim -> start(() -> step.run(claim))).toList();
        await().until(() -> threads.stream().allMatch(thread -> thread.getState() == Thread.State.TIMED_WAITING));
        network.complete(true);
        for (FutureTask<T> plug : plugged) {
            plug.get();
        }
        return calls;
    }

    private List<FutureTask<Attempt>> acquireTogether(List<Claim> claims, Duration patience) throws Exception {
        // The first claim of each length requests its etcd lease.
        for (Duration lease : claims.stream().map(Claim::lease).distinct().toList()) {
            locks.release(locks.acquire(Holds.claim("plug", lease), LONG)
                    .grant()
                    .orElseThrow()
                    .claim());
        }
        return together(claims("plug", 3), claims, claim -> locks.acquire(claim, patience));
    }

    private void assertHolds(Attempt attempt) {
        Grant grant = attempt.grant().orElseThrow();
        assertThat(backend.holder(grant.name())).hasValueSatisfying(holder -> {
            assertThat(holder.owner()).isEqualTo(grant.owner());
            assertThat(holder.token()).isEqualTo(grant.token());
        });
    }

    private CompletableFuture<Result> applyThenFail(TxnRequest request, Status status) {
        return busy.real.txn(request).thenCompose(result -> Intercepted.failure(status));
    }

    @Test
    void eachClaimHasItsOwnOutcome() throws Exception {
        Attempt other = backend.acquire(Holds.claim("n0", LONG), LONG);
        List<Claim> claims = claims("n", 64);
        List<FutureTask<Attempt>> acquires = acquireTogether(claims, Duration.ZERO);
        assertThat(acquires.get(0).get().grant()).isEmpty();
        for (FutureTask<Attempt> acquire : acquires.subList(1, 64)) {
            assertHolds(acquire.get());
        }
        assertThat(shared).extracting(TxnRequest::getSuccessCount).containsExactly(32, 32);

        server.evict("n4");
        List<FutureTask<Boolean>> releases = together(claims.subList(1, 4), claims.subList(4, 64), locks::release);
        for (int i = 0; i < releases.size(); i++) {
            assertThat(releases.get(i).get()).isEqualTo(i > 0);
        }
        assertThat(shared).hasSize(2);
        assertThat(server.count("mortise//n")).isEqualTo(2);
        assertHolds(other);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 120})
    void claimsOfOneNameAreGrantedOneAtATime(int patience) throws Exception {
        List<Claim> claims = new ArrayList<>(claims("other", 2));
        IntStream.range(0, 5).forEach(i -> claims.add(Holds.claim("a", LONG)));
        List<FutureTask<Attempt>> pending = new ArrayList<>(
                acquireTogether(claims, Duration.ofSeconds(patience)).subList(2, 7));
        if (patience == 0) {
            List<Grant> grants = new ArrayList<>();
            for (FutureTask<Attempt> each : pending) {
                each.get().grant().ifPresent(grants::add);
            }
            assertThat(grants).hasSize(1);
        } else {
            await().until(() -> server.count("mortise//a/") == 5);
            for (long last = 0; !pending.isEmpty(); ) {
                FutureTask<Attempt> next = await().until(
                                () -> pending.stream().filter(Future::isDone).toList(), done -> !done.isEmpty())
                        .get(0);
                pending.remove(next);
                assertThat(pending).noneMatch(Future::isDone);
                Grant grant = next.get().grant().orElseThrow();
                assertThat(grant.token()).isGreaterThan(last);
                last = grant.token();
                assertThat(locks.release(grant.claim())).isTrue();
            }
        }
        assertThat(shared).extracting(TxnRequest::getSuccessCount).containsExactly(3);
    }

    @Test
    void aLostResponseIsResent() throws Exception {
        firstShared = request -> applyThenFail(request, Status.UNAVAILABLE);
        List<Claim> claims = claims("n", 8);
        for (FutureTask<Attempt> acquire : acquireTogether(claims, Duration.ZERO)) {
            assertHolds(acquire.get());
        }
        assertThat(shared).hasSize(2);
    }

    @Test
    void resentReleasesReportNoLockAsLost() throws Exception {
        List<Claim> claims = claims("n", 8);
        for (Claim claim : claims) {
            assertHolds(locks.acquire(claim, LONG));
        }
        firstShared = request -> applyThenFail(request, Status.UNAVAILABLE);
        for (FutureTask<Boolean> release : together(claims.subList(0, 3), claims.subList(3, 8), locks::release)) {
            assertThatThrownBy(release::get).hasMessageContaining("may have released");
        }
        assertThat(server.count("mortise//n")).isZero();
    }

    @Test
    void aFailureLeavesEveryClaimInDoubt() throws Exception {
        firstShared = request -> applyThenFail(request, Status.DATA_LOSS);
        List<Claim> claims = claims("n", 5);
        for (FutureTask<Attempt> acquire : acquireTogether(claims, Duration.ZERO)) {
            assertThatThrownBy(acquire::get)
                    .isInstanceOf(ExecutionException.class)
                    .cause()
                    .isInstanceOfSatisfying(
                            LockStoreException.class,
                            e -> assertThat(e.mayHaveTakenEffect()).isTrue());
        }
        assertThat(server.count("mortise//n")).isEqualTo(10);
        claims.forEach(locks::release);
        assertThat(server.count("mortise//n")).isZero();
    }

    @Test
    void aLateCopyRevivesNoReleasedClaim() throws Exception {
        firstShared = request -> Intercepted.failure(Status.UNAVAILABLE);
        List<Attempt> attempts = new ArrayList<>();
        for (FutureTask<Attempt> acquire : acquireTogether(claims("n", 5), LONG)) {
            attempts.add(acquire.get());
        }
        for (Attempt attempt : attempts.subList(1, 5)) {
            assertThat(locks.release(attempt.grant().orElseThrow().claim())).isTrue();
        }
        busy.real.txn(shared.get(0)).get();
        assertThat(server.count("mortise//n")).isEqualTo(2);
        assertHolds(attempts.get(0));
    }

    @Test
    void anEndedLeaseFailsNoClaim() throws Exception {
        List<Claim> claims = new ArrayList<>(claims("n", 4));
        claims.add(Holds.claim("short", Duration.ofMinutes(1)));
        firstShared = request -> {
            request.getSuccessList().stream()
                    .map(part -> part.getRequestTxn().getSuccess(0).getRequestPut())
                    .filter(put -> put.getKey().toStringUtf8().contains("short"))
                    .forEach(put -> server.ctl("lease", "revoke", Long.toHexString(put.getLease())));
            return busy.real.txn(request);
        };
        for (FutureTask<Attempt> acquire : acquireTogether(claims, Duration.ZERO)) {
            assertHolds(acquire.get());
        }
        assertThat(shared).hasSize(1);
    }

    @Test
    void anInterruptDisturbsNoOtherCall() throws Exception {
        firstShared = request -> {
            threads.get(3).interrupt();
            return busy.real.txn(request);
        };
        for (FutureTask<Attempt> acquire : acquireTogether(claims("n", 4), Duration.ZERO)) {
            assertHolds(acquire.get());
        }
    }

    @Test
    void theSweepFindsAnOrphanThatSharesItsRevision() throws Exception {
        List<Claim> claims = List.of(Holds.claim("dead", Duration.ofSeconds(1)), Holds.claim("live", LONG));
        List<FutureTask<Attempt>> both = acquireTogether(claims, Duration.ZERO);
        assertThat(both.get(0).get().grant().orElseThrow().token())
                .isEqualTo(both.get(1).get().grant().orElseThrow().token());
        locks.close();
        await().until(() -> server.count("mortise//dead") == 1);
        clock.addAndGet(TimeUnit.SECONDS.toNanos(30));
        await().atMost(Duration.ofSeconds(30)).until(() -> server.count("mortise//dead") == 0);
    }

    @ParameterizedTest
    @EnumSource
    void aLowerLimitOfOperationsIsRespected(Clients.Via via) throws Exception {
        try (EtcdServer strict = new EtcdServer("--max-txn-ops", "16");
                Clients own = new Clients()) {
            LockBackend limited = own.backend(via, strict.port());
            long before = strict.calls("Txn");
            List<Grant> grants = Collections.synchronizedList(new ArrayList<>());
            List<Callable<Boolean>> acquires = claims("n", 300).stream()
                    .<Callable<Boolean>>map(claim -> () ->
                            grants.add(limited.acquire(claim, LONG).grant().orElseThrow()))
                    .toList();
            for (Future<Boolean> each : pool.invokeAll(acquires)) {
                each.get();
            }
            assertThat(strict.calls("Txn") - before).isLessThan(300);
            assertThat(limited.renew(grants).live()).hasSize(300);
            List<Callable<Boolean>> releases = grants.stream()
                    .<Callable<Boolean>>map(grant -> () -> limited.release(grant.claim()))
                    .toList();
            for (Future<Boolean> each : pool.invokeAll(releases)) {
                assertThat(each.get()).isTrue();
            }
        }
    }
}
