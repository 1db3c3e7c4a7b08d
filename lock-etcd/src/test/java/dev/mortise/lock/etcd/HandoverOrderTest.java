package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.InCi;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.TestSeed;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.etcd.Clients.Via;
import dev.mortise.lock.etcd.internal.transport.Connections;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import io.etcd.jetcd.api.TxnRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** No waiter becomes a second holder in a hand-over, because it sees its own key deleted before the held one. */
@Thorough
class HandoverOrderTest {
    private static final Random RANDOM = new Random(TestSeed.get());

    private static final Duration LEASE = Duration.ofSeconds(60);
    private static final String WATCHERS = "etcd_debugging_mvcc_watcher_total";

    private final ExecutorService threads = Executors.newCachedThreadPool();

    private final AtomicBoolean held = new AtomicBoolean();
    private final AtomicLong lastToken = new AtomicLong();
    private final AtomicInteger handovers = new AtomicInteger();
    private final Queue<String> violations = new ConcurrentLinkedQueue<>();
    private volatile boolean stopping;

    @AfterEach
    void stop() {
        threads.shutdownNow();
    }

    enum Variant {
        WAITERS_DELETED_FIRST,
        WAITERS_KEPT,
        HELD_KEY_DELETED_FIRST;

        TxnRequest apply(TxnRequest takeover, Claim held) {
            if (this == WAITERS_DELETED_FIRST) {
                return takeover;
            }
            return takeover.toBuilder()
                    .clearSuccess()
                    .addAllSuccess(ClaimWrites.deletes(StoredLayout.of(StoredLayout.PREFIX, held.name()), held))
                    .addAllSuccess(takeover.getSuccessList().stream()
                            .filter(op -> this != WAITERS_KEPT || op.hasRequestPut())
                            .toList())
                    .build();
        }
    }

    @ParameterizedTest
    @EnumSource
    @InCi("a hand-over between a waiter's requests")
    void onlyTheWrongVariantsGiveTwoHolders(Variant variant) throws Exception {
        try (EtcdServer server = new EtcdServer();
                Clients clients = new Clients()) {
            Intercepted client = new Intercepted(
                    List.of(new Connections.Address("127.0.0.1", server.port())),
                    BackendContext.of(System::nanoTime, Duration.ofSeconds(3)));
            LockBackend waiter = clients.backend(Via.URI, server.port());
            boolean twoHolders = false;
            try (LockBackend backend = client.backend) {
                for (int round = 0; round < 3 && !twoHolders; round++) {
                    String name = "lock" + round;
                    Grant ticket = backend.acquire(Holds.claim(name, LEASE), Duration.ZERO)
                            .grant()
                            .orElseThrow();
                    backend.detached(ticket);
                    double watchers = server.metric(WATCHERS);
                    Future<Attempt> waiting =
                            threads.submit(() -> waiter.acquire(Holds.claim(name, LEASE), Duration.ofMillis(1500)));
                    await().pollInterval(Duration.ofMillis(10))
                            .until(() -> server.metric(WATCHERS) > watchers || waiting.isDone());

                    client.onNextWrite(request -> client.real.txn(variant.apply(request, ticket.claim())));
                    Grant heir = backend.adopt(ticket, Holds.claim(name, LEASE)).orElseThrow();

                    twoHolders = waiting.get(20, TimeUnit.SECONDS).grant().isPresent();
                    assertThat(backend.renew(List.of(heir)).live()).hasSize(1);
                }
            }
            assertThat(twoHolders).isEqualTo(variant != Variant.WAITERS_DELETED_FIRST);
        }
    }

    @Test
    void racingWaitersAndHeirsKeepOneHolderThroughLeaderChanges() throws Exception {
        try (EtcdCluster cluster = new EtcdCluster(3);
                Clients clients = new Clients()) {
            List<LockBackend> backends = new ArrayList<>();
            for (int i = 0; i < 5; i++) {
                int first = i;
                backends.add(clients.backend(
                        i < 3 ? Via.URI : Via.JETCD,
                        IntStream.range(0, 3)
                                .map(k -> cluster.member((first + k) % 3).port())
                                .toArray()));
            }
            List<Future<?>> workers = new ArrayList<>();
            for (LockBackend backend : backends) {
                workers.add(threads.submit(() -> work(backend, backends)));
            }
            try {
                for (int change = 0; change < 2; change++) {
                    awaitHandovers(workers);
                    EtcdServer leader = cluster.member(cluster.leader());
                    leader.kill();
                    awaitHandovers(workers);
                    leader.start();
                    cluster.awaitHealth();
                }
                awaitHandovers(workers);
            } finally {
                stopping = true;
            }
            for (Future<?> worker : workers) {
                worker.get(60, TimeUnit.SECONDS);
            }
            assertThat(violations).isEmpty();
        }
    }

    private void awaitHandovers(List<Future<?>> workers) {
        int target = handovers.get() + 60;
        await().atMost(Duration.ofMinutes(2))
                .until(() -> handovers.get() >= target
                        || !violations.isEmpty()
                        || workers.stream().anyMatch(Future::isDone));
    }

    private Void work(LockBackend own, List<LockBackend> all) throws Exception {
        while (!stopping) {
            Claim claim = Holds.claim("lock", LEASE);
            Grant grant = answered(() -> own.acquire(claim, Duration.ofSeconds(2)))
                    .grant()
                    .orElse(null);
            if (grant == null) {
                continue;
            }
            if (held.getAndSet(true)) {
                violations.add("second holder: " + grant);
            }
            checkToken(grant);
            // One heir is this client, and the other may be any.
            List<LockBackend> heirs = List.of(own, all.get(RANDOM.nextInt(all.size())));
            List<Claim> claims = List.of(Holds.claim("lock", LEASE), Holds.claim("lock", LEASE));
            race(grant, heirs, claims);
            held.set(false);
            for (int i = 0; i < 2; i++) {
                int heir = i;
                answered(() -> heirs.get(heir).release(claims.get(heir)));
            }
            answered(() -> own.release(claim));
        }
        return null;
    }

    private void race(Grant grant, List<LockBackend> heirs, List<Claim> claims) throws Exception {
        List<Callable<Optional<Grant>>> calls = IntStream.range(0, 2)
                .<Callable<Optional<Grant>>>mapToObj(i ->
                        () -> answered(() -> heirs.get(i).adopt(grant, claims.get(i))))
                .toList();
        List<Grant> winners = new ArrayList<>();
        for (Future<Optional<Grant>> call : threads.invokeAll(calls)) {
            call.get().ifPresent(winners::add);
        }
        if (winners.size() != 1) {
            violations.add("heirs of " + grant + ": " + winners);
        }
        winners.forEach(this::checkToken);
        handovers.incrementAndGet();
    }

    private void checkToken(Grant grant) {
        if (lastToken.getAndSet(grant.token()) >= grant.token()) {
            violations.add("token did not grow: " + grant);
        }
    }

    /** Retries a call during an election. */
    private static <T> T answered(Callable<T> call) throws Exception {
        for (long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(40); ; ) {
            try {
                return call.call();
            } catch (LockStoreException e) {
                if (System.nanoTime() - end > 0) {
                    throw e;
                }
            }
        }
    }
}
