package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.Load;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.TestLevel;
import dev.mortise.lock.TestSeed;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.tck.TcpProxy;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * Tests failures of connections and etcd leases: silent streams, revoked leases, lost responses, late requests and
 * compacted history. The client {@code near} connects directly, and {@code far} through a proxy that injects the
 * faults.
 */
@Thorough
class EtcdConnectionFaultTest {
    private static final Random RANDOM = new Random(TestSeed.get());

    /** Whether to run more rounds of each test. */
    private static final boolean THOROUGH = TestLevel.THOROUGH.isIncluded();

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(1);
    private static final Duration LEASE = Duration.ofSeconds(30);
    private static final Duration SHORT = Duration.ofSeconds(4);

    private static EtcdServer server;
    private static int number;

    private final Holds holds = new Holds();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private String name;
    private ClientProxies network;
    private LockBackend far;
    private LockBackend near;

    @BeforeAll
    static void start() {
        server = new EtcdServer();
    }

    @AfterAll
    static void stop() {
        server.close();
    }

    @BeforeEach
    void connect() {
        name = "carrier-" + ++number;
        network = new ClientProxies(List.of(server));
        far = network.connect(CALL_TIMEOUT);
        near = ClientProxies.connect("etcd://127.0.0.1:" + server.port(), Duration.ofSeconds(3), Map.of());
    }

    @AfterEach
    void checkHistory() throws InterruptedException {
        network.mend();
        holds.judge(false);
        network.close();
        near.close();
        threads.shutdownNow();
        assertThat(threads.awaitTermination(20, TimeUnit.SECONDS)).isTrue();
    }

    private TcpProxy proxy() {
        return network.to(0);
    }

    /** Counts the claim keys of the lock, both the holder's and the waiters'. */
    private int keys() {
        return server.count(StoredLayout.of(StoredLayout.PREFIX, name).start());
    }

    private String keyOf(Grant grant) {
        return StoredLayout.of(StoredLayout.PREFIX, grant.name()).of(grant.owner());
    }

    /** Asserts that the call fails within the call timeout and names the store, and returns the exception. */
    private static LockStoreException unanswered(ThrowingCallable call) {
        Throwable thrown = thrownInTime(call);
        assertThat(thrown).isInstanceOf(LockStoreException.class).hasMessageContaining("etcd://127.0.0.1:");
        return (LockStoreException) thrown;
    }

    private static Throwable thrownInTime(ThrowingCallable call) {
        Stopwatch watch = Stopwatch.start();
        Throwable thrown = catchThrowable(call);
        watch.assertWithin(CALL_TIMEOUT);
        return thrown;
    }

    private Future<Attempt> waiting(LockBackend client, Claim claim, Duration patience) {
        int before = keys();
        Future<Attempt> wait = threads.submit(() -> client.acquire(claim, patience));
        await().until(() -> keys() > before);
        return wait;
    }

    private Renewal renewedSoon(LockBackend client, Grant grant) {
        return await().atMost(Duration.ofSeconds(15))
                .ignoreExceptions()
                .until(
                        () -> client.renew(List.of(grant)),
                        renewal -> renewal.live().size() + renewal.ended().size() == 1);
    }

    // Streams and leases

    /**
     * While responses are missing, each renewal ends in time with an unknown result. Renewal works again once the
     * network does.
     */
    @Test
    void renewalRecoversFromASilentStream() throws Exception {
        Hold hold = holds.sure(far, name, LEASE);
        assertThat(holds.renew(far, hold)).isTrue();
        for (TcpProxy.Mode mode : List.of(TcpProxy.Mode.DROP, TcpProxy.Mode.HOLD)) {
            proxy().replies(mode);
            for (int i = 0; i < 2; i++) {
                Stopwatch watch = Stopwatch.start();
                Throwable thrown = catchThrowable(() -> {
                    Renewal renewal = far.renew(List.of(hold.grant));
                    assertThat(renewal.live()).isEmpty();
                    assertThat(renewal.ended()).isEmpty();
                });
                watch.assertWithin(CALL_TIMEOUT);
                if (thrown != null) {
                    assertThat(thrown).isInstanceOf(LockStoreException.class);
                }
            }
            network.mend();
            long healed = System.nanoTime();
            Renewal renewal = renewedSoon(far, hold.grant);
            assertThat(renewal.live()).hasSize(1);
            assertThat(renewal.live().get(0).token()).isEqualTo(hold.token);
            assertThat(renewal.live().get(0).since() - healed)
                    .as("not from an answer that was kept back")
                    .isPositive();
        }
        assertThat(holds.release(far, hold)).isTrue();
    }

    /** etcd responds to a keep-alive for a revoked lease with success and a TTL of zero. */
    @Test
    void aLeaseThatWasRevokedHasEnded() throws Exception {
        Hold hold = holds.sure(near, name, LEASE);
        Hold other = holds.sure(near, name + "-other", LEASE.multipliedBy(2));
        revoke(keyOf(hold.grant));
        Renewal renewal = near.renew(List.of(hold.grant, other.grant));
        assertThat(renewal.ended()).containsExactly(hold.grant);
        assertThat(renewal.live()).hasSize(1).first().extracting(Grant::token).isEqualTo(other.token);
        assertThat(holds.renew(near, hold)).isFalse();
        assertThat(near.release(hold.claim)).isFalse();
        assertThat(near.release(other.claim)).isTrue();
    }

    private static void revoke(String key) {
        String lease = server.ctl("get", key, "-w", "fields")
                .lines()
                .filter(line -> line.startsWith("\"Lease\""))
                .map(line -> line.substring(line.indexOf(':') + 1).trim())
                .findFirst()
                .orElseThrow();
        server.ctl("lease", "revoke", Long.toHexString(Long.parseLong(lease)));
    }

    /** A successful keep-alive does not prove that a key on the lease still exists. */
    @Test
    void keyDeletedFromALiveLeaseHasEnded() throws Exception {
        Hold hold = holds.sure(near, name, LEASE);
        server.evict(name);
        Hold next = holds.sure(far, name, LEASE);
        assertThat(next.token).isGreaterThan(hold.token);
        Renewal renewal = near.renew(List.of(hold.grant));
        assertThat(renewal.ended()).containsExactly(hold.grant);
        hold.until = Math.min(hold.until, next.given);
        // This release must not affect the next holder.
        assertThat(near.release(hold.claim)).isFalse();
        assertThat(holds.renew(far, next)).isTrue();
        assertThat(holds.release(far, next)).isTrue();
    }

    /** A key that was recreated under the same name has another create revision, and so is not the claim. */
    @Test
    void recreatedKeyIsNotTheClaim() throws Exception {
        Hold hold = holds.sure(near, name, LEASE);
        server.delete(keyOf(hold.grant));
        server.ctl("put", keyOf(hold.grant), "forged");
        Renewal renewal = near.renew(List.of(hold.grant));
        assertThat(renewal.live()).isEmpty();
        assertThat(near.release(hold.claim)).isFalse();
    }

    @Test
    void leaseSurvivesAServerRestart() throws Exception {
        Hold hold = holds.sure(near, name, LEASE);
        server.kill();
        assertThat(catchThrowable(() -> near.renew(List.of(hold.grant)).live().forEach(g -> {
                    throw new AssertionError("renewed by a dead server");
                })))
                .satisfiesAnyOf(
                        thrown -> assertThat(thrown).isNull(),
                        thrown -> assertThat(thrown).isInstanceOf(LockStoreException.class));
        server.start();
        Renewal renewal = renewedSoon(near, hold.grant);
        assertThat(renewal.live()).hasSize(1);
        assertThat(near.acquire(Holds.claim(name, LEASE), Duration.ZERO).grant())
                .isEmpty();
        assertThat(near.release(hold.claim)).isTrue();
        assertThat(keys()).isZero();
    }

    // Waiting

    /** Compaction removes the revision at which the wait began. */
    @Test
    void waitSurvivesACompaction() throws Exception {
        Hold hold = holds.sure(near, name, LEASE);
        Claim second = Holds.claim(name, LEASE);
        Future<Attempt> wait = waiting(far, second, Duration.ofSeconds(25));
        compact();
        // This forces a new watch, after the original revision has been compacted.
        proxy().cut();
        compact();
        assertThat(holds.release(near, hold)).isTrue();
        Grant grant = wait.get(20, TimeUnit.SECONDS).grant().orElseThrow();
        assertThat(grant.token()).isGreaterThan(hold.token);
        assertThat(far.release(second)).isTrue();
        assertThat(keys()).isZero();
    }

    private static void compact() {
        for (int i = 0; i < 5; i++) {
            server.ctl("put", "other", "value-" + i);
        }
        String revision = server.ctl("get", "other", "-w", "fields")
                .lines()
                .filter(line -> line.startsWith("\"Revision\""))
                .map(line -> line.substring(line.indexOf(':') + 1).trim())
                .findFirst()
                .orElseThrow();
        server.ctl("compact", revision);
    }

    /** The release happens while the waiter's connection is broken. */
    @Test
    void waiterRecoversFromAMissedRelease() throws Exception {
        Hold hold = holds.sure(near, name, LEASE);
        Claim second = Holds.claim(name, LEASE);
        Future<Attempt> wait = waiting(far, second, Duration.ofSeconds(25));
        proxy().refuse(true);
        proxy().cut();
        assertThat(holds.release(near, hold)).isTrue();
        network.mend();
        assertGrantedOrUnknown(wait, second);
    }

    /** Asserts that a wait with a network fault ends in a result or a store exception, and leaves the lock usable. */
    private void assertGrantedOrUnknown(Future<Attempt> wait, Claim claim) throws Exception {
        try {
            Attempt attempt = wait.get(40, TimeUnit.SECONDS);
            attempt.grant().ifPresent(grant -> {
                Renewal renewal = renewedSoon(far, grant);
                if (System.nanoTime() - Holds.deadline(grant) < 0) {
                    assertThat(renewal.live()).hasSize(1);
                }
            });
        } catch (ExecutionException e) {
            assertThat(e.getCause()).isInstanceOf(LockStoreException.class);
        }
        releaseSoon(far, claim);
        Hold next = holds.sure(near, name, SHORT);
        assertThat(holds.release(near, next)).isTrue();
        await().until(() -> keys() == 0);
    }

    private static void releaseSoon(LockBackend client, Claim claim) {
        await().atMost(Duration.ofSeconds(15)).ignoreExceptions().until(() -> {
            client.release(claim);
            return true;
        });
    }

    /** The waiter's etcd lease expires during the wait. A key that has left the queue must not be granted the lock. */
    @Test
    void waiterWhoseLeaseExpiredGetsNoStaleGrant() throws Exception {
        Hold hold = holds.sure(near, name, LEASE);
        Claim second = Holds.claim(name, SHORT);
        Future<Attempt> wait = waiting(far, second, Duration.ofSeconds(20));
        proxy().requests(TcpProxy.Mode.DROP);
        // The waiter's key expires while its call is still waiting.
        await().atMost(Duration.ofSeconds(15)).until(() -> keys() == 1);
        proxy().cut();
        proxy().heal();
        assertThat(holds.release(near, hold)).isTrue();
        try {
            wait.get(40, TimeUnit.SECONDS).grant().ifPresent(grant -> {
                if (System.nanoTime() - Holds.deadline(grant) < 0) {
                    assertThat(server.count(keyOf(grant))).as("it is there").isEqualTo(1);
                }
            });
        } catch (ExecutionException e) {
            assertThat(e.getCause()).isInstanceOf(LockStoreException.class);
        }
        releaseSoon(far, second);
        await().until(() -> keys() == 0);
    }

    /** An administrator deletes the waiter's key. The waiter rejoins the queue, or fails with a store exception. */
    @Test
    void waiterWhoseKeyWasDeletedRejoinsOrFails() throws Exception {
        Hold hold = holds.sure(near, name, LEASE);
        Claim second = Holds.claim(name, LEASE);
        Future<Attempt> wait = waiting(far, second, Duration.ofSeconds(20));
        server.delete(StoredLayout.of(StoredLayout.PREFIX, name).of(second.owner()));
        assertThat(holds.release(near, hold)).isTrue();
        assertGrantedOrUnknown(wait, second);
    }

    @Test
    void anInterruptedWaiterLeavesNothing() throws Exception {
        Hold hold = holds.sure(near, name, LEASE);
        Claim second = Holds.claim(name, LEASE);
        CompletableFuture<Throwable> thrown = new CompletableFuture<>();
        Thread waiter =
                new Thread(() -> thrown.complete(catchThrowable(() -> far.acquire(second, Duration.ofSeconds(60)))));
        waiter.start();
        await().until(() -> keys() == 2);
        waiter.interrupt();
        assertThat(thrown.get(10, TimeUnit.SECONDS)).isInstanceOf(InterruptedException.class);
        assertThat(keys()).as("at once").isEqualTo(1);
        assertThat(far.release(second)).isFalse();
        assertThat(holds.release(near, hold)).isTrue();
    }

    /** A waiter whose patience ended does not block later waiters. */
    @Test
    void aWaiterThatGaveUpLeavesNothing() throws Exception {
        Hold hold = holds.sure(near, name, LEASE);
        assertThat(far.acquire(Holds.claim(name, Duration.ofSeconds(60)), Duration.ofMillis(500))
                        .grant())
                .isEmpty();
        assertThat(keys()).isEqualTo(1);
        Claim third = Holds.claim(name, LEASE);
        Future<Attempt> wait = waiting(far, third, Duration.ofSeconds(20));
        assertThat(holds.release(near, hold)).isTrue();
        assertThat(wait.get(10, TimeUnit.SECONDS).grant()).isPresent();
        assertThat(far.release(third)).isTrue();
        assertThat(keys()).isZero();
    }

    // Lost responses

    @Test
    void acquireResponseIsLost() throws Exception {
        proxy().replies(TcpProxy.Mode.DROP);
        Claim claim = Holds.claim(name, LEASE);
        assertThat(unanswered(() -> far.acquire(claim, Duration.ZERO)).mayHaveTakenEffect())
                .isTrue();
        unanswered(() -> far.release(claim));
        network.mend();
        releaseSoon(far, claim);
        assertThat(keys()).isZero();
        assertThat(near.release(holds.sure(near, name, LEASE).claim)).isTrue();
    }

    @Test
    void renewalResponseIsLost() throws Exception {
        Hold hold = holds.sure(far, name, LEASE);
        long before = hold.grant.since();
        proxy().loseReplyTo(request -> true);
        try {
            assertThat(far.renew(List.of(hold.grant)).ended()).isEmpty();
        } catch (LockStoreException e) {
            // The renewal may fail for lack of a response.
        }
        network.mend();
        Renewal renewal = renewedSoon(far, hold.grant);
        assertThat(renewal.live()).hasSize(1);
        assertThat(renewal.live().get(0).since()).isGreaterThan(before);
        assertThat(far.release(hold.claim)).isTrue();
    }

    @Test
    void releaseResponseIsLost() throws Exception {
        Hold hold = holds.sure(far, name, LEASE);
        hold.until = System.nanoTime();
        proxy().replies(TcpProxy.Mode.DROP);
        unanswered(() -> far.release(hold.claim));
        Hold next = holds.sure(near, name, LEASE);
        network.mend();
        releaseSoon(far, hold.claim);
        assertThat(holds.renew(near, next)).as("not that of the next one").isTrue();
        assertThat(holds.release(near, next)).isTrue();
        assertThat(keys()).isZero();
    }

    /** The next waiter belongs to the same client as the release whose response is lost. */
    @Test
    void releaseResponseIsLostWhileALocalWaiterIsQueued() throws Exception {
        for (int i = 0; i < 5; i++) {
            Hold hold = holds.sure(far, name, LEASE);
            Claim second = Holds.claim(name, LEASE);
            Future<Attempt> wait = waiting(far, second, Duration.ofSeconds(20));
            proxy().loseReplyTo(request -> request.contains(hold.claim.owner()));
            hold.until = Math.min(hold.until, System.nanoTime());
            releaseSoon(far, hold.claim);
            assertGrantedOrUnknown(wait, second);
            assertThat(keys()).isZero();
        }
    }

    /** The release has also created the next waiter's key, but the client does not know that. */
    @Test
    void responseToAReleaseThatGrantsTheNextWaiterIsLost() throws Exception {
        int unanswered = 0;
        for (int round = 0; unanswered < 5; round++) {
            assertThat(round).as("rounds to lose five responses").isLessThan(100);
            Hold hold = holds.sure(far, name, LEASE);
            Claim next = Holds.claim(name, LEASE);
            AtomicReference<Attempt> passed = new AtomicReference<>();
            BooleanSupplier lost = proxy().loseReplyTo(request -> request.contains(next.owner()));
            hold.until = Math.min(hold.until, System.nanoTime());
            AtomicBoolean released = new AtomicBoolean();
            Throwable thrown = thrownInTime(() -> released.set(far.release(hold.claim, next, passed::set)));
            if (thrown instanceof LockStoreException e && e.mayHaveTakenEffect()) {
                assertThat(passed.get()).isNull();
                unanswered++;
            } else if (lost.getAsBoolean()) {
                // The resent transaction overtook the first one.
                assertThat(thrown).isNull();
                assertThat(released).isTrue();
                assertThat(keys()).isEqualTo(passed.get() == null ? 0 : 1);
            }
            // In the remaining case, the next waiter got no etcd lease in time, as on a busy machine, and the release
            // was a plain one.
            releaseSoon(far, hold.claim);
            releaseSoon(far, next);
            assertThat(keys()).isZero();
            Hold other = holds.sure(near, name, LEASE);
            assertThat(holds.release(near, other)).isTrue();
        }
    }

    /**
     * A delayed copy of the release arrives after both claims were released. It must not create the next waiter's key.
     */
    @Test
    void lateReleaseCreatesNoKey() throws Exception {
        try (DelayingProxy late = new DelayingProxy(server.port());
                LockBackend slow = ClientProxies.connect("etcd://127.0.0.1:" + late.port(), CALL_TIMEOUT, Map.of())) {
            Hold first = holds.sure(slow, name + "-else", LEASE);
            Hold second = holds.sure(slow, name, LEASE);
            // This leaves a shared lease with room for the next waiter.
            assertThat(holds.release(slow, first)).isTrue();
            late.holdBack();
            Claim next = Holds.claim(name, LEASE);
            AtomicReference<Attempt> passed = new AtomicReference<>();
            second.until = Math.min(second.until, System.nanoTime());
            assertThat(slow.release(second.claim, next, passed::set))
                    .as("resent over a new connection")
                    .isTrue();
            late.disconnectClients();
            releaseSoon(slow, second.claim);
            releaseSoon(slow, next);
            assertThat(keys()).isZero();
            late.deliver();
            await().during(Duration.ofMillis(500))
                    .atMost(Duration.ofSeconds(10))
                    .until(() -> keys() == 0);
            Hold third = holds.sure(near, name, LEASE);
            assertThat(holds.release(near, third)).isTrue();
        }
    }

    /**
     * The queue is at times longer, and at times shorter, than a whole-queue watch allows, while waiters give up and
     * connections break or stall. The lock never has two holders, and every client is served.
     */
    @Test
    @Thorough("rules 6.2 and 6.4 under CONNECTIONS_BROKEN and REPLIES_LOST; adds a queue that outgrows one watch")
    void manyClientsShareOneLockWhileConnectionsBreak() throws Exception {
        Duration lease = Duration.ofSeconds(2);
        List<ClientProxies> all = new ArrayList<>();
        List<LockBackend> clients = new ArrayList<>();
        try {
            for (int i = 0; i < 5; i++) {
                ClientProxies own = new ClientProxies(List.of(server));
                all.add(own);
                clients.add(own.connect(CALL_TIMEOUT));
            }
            try (Load load = new Load(holds, clients, List.of(name), lease, CALL_TIMEOUT)) {
                for (int round = 0; round < (THOROUGH ? 60 : 12); round++) {
                    ClientProxies proxy = all.get(round % all.size());
                    if (round % 3 == 0) {
                        proxy.to(0).replies(TcpProxy.Mode.HOLD);
                        TimeUnit.MILLISECONDS.sleep(300);
                    }
                    proxy.mend();
                    TimeUnit.MILLISECONDS.sleep(RANDOM.nextInt(200));
                }
                // Ten threads with short patience need about 15 s for three grants per client, even without faults.
                load.awaitService(Duration.ofMinutes(2));
            }
            await().atMost(Duration.ofSeconds(15)).until(() -> keys() == 0);
        } finally {
            all.forEach(ClientProxies::close);
        }
    }

    /** An interrupt races with the grant. The waiter either gets the lock or leaves no key. */
    @Test
    void interruptRacesWithTheGrant() throws Exception {
        int granted = 0;
        // The window follows the time that a grant takes on this machine, so that either side can win.
        long windowNanos = 2_000_000;
        for (int i = 0; i < 200; i++) {
            Hold held = holds.sure(near, name, LEASE);
            Claim claim = Holds.claim(name, LEASE);
            FutureTask<Optional<Hold>> wait = new FutureTask<>(() -> holds.take(near, claim, Duration.ofSeconds(60)));
            Thread waiter = new Thread(wait, "test-call");
            waiter.start();
            await().pollInterval(Duration.ofMillis(2)).until(() -> keys() == 2);
            long delayNanos = RANDOM.nextLong(windowNanos);
            Thread other = new Thread(
                    () -> {
                        LockSupport.parkNanos(delayNanos);
                        waiter.interrupt();
                    },
                    "test-interrupt");
            other.start();
            assertThat(holds.release(near, held)).isTrue();
            try {
                Hold next = wait.get(40, TimeUnit.SECONDS).orElseThrow();
                granted++;
                windowNanos -= windowNanos / 10;
                assertThat(holds.release(near, next)).isTrue();
            } catch (ExecutionException e) {
                assertThat(e).hasCauseInstanceOf(InterruptedException.class);
                windowNanos = Math.min(windowNanos + windowNanos / 10, TimeUnit.MILLISECONDS.toNanos(500));
                near.release(claim);
            }
            other.join();
            assertThat(keys()).isZero();
        }
        assertThat(granted).as("races of 200 that the grant won").isBetween(10, 190);
    }

    /** The lock becomes free, and the response to the waiter's next request is lost. */
    @Test
    void confirmationResponseIsLost() throws Exception {
        Hold hold = holds.sure(near, name, LEASE);
        Claim second = Holds.claim(name, LEASE);
        Future<Attempt> wait = waiting(far, second, Duration.ofSeconds(20));
        proxy().loseReplyTo(request -> true);
        assertThat(holds.release(near, hold)).isTrue();
        assertGrantedOrUnknown(wait, second);
    }

    /** Each round loses the response to a different one of the client's requests. */
    @Test
    void anyResponseCanBeLost() throws Exception {
        for (int skip = 0; skip < 8; skip++) {
            int after = skip;
            AtomicInteger seen = new AtomicInteger();
            proxy().loseReplyTo(request -> seen.getAndIncrement() == after);
            Hold hold = holds.sure(far, name, LEASE);
            await().atMost(Duration.ofSeconds(20)).ignoreExceptions().until(() -> holds.renew(far, hold));
            assertThat(near.acquire(Holds.claim(name, LEASE), Duration.ZERO).grant())
                    .as("held, after " + skip)
                    .isEmpty();
            hold.until = Math.min(hold.until, System.nanoTime());
            releaseSoon(far, hold.claim);
            assertThat(keys()).as("after " + skip).isZero();
        }
    }

    // Late requests

    /** The acquire reaches the server after its caller has given up and tried to release it. */
    @Test
    void acquireArrivesAfterItsCallerGaveUp() throws Exception {
        for (int i = 0; i < (THOROUGH ? 3 : 1); i++) {
            proxy().requests(TcpProxy.Mode.HOLD);
            Claim claim = Holds.claim(name, LEASE);
            unanswered(() -> far.acquire(claim, Duration.ZERO));
            unanswered(() -> far.release(claim));
            proxy().requests(TcpProxy.Mode.PASS);
            // Retry the release until it is acknowledged, as the engine does.
            releaseSoon(far, claim);
            assertThat(far.release(claim)).isFalse();
            Hold next = holds.sure(near, name, LEASE);
            assertThat(holds.renew(near, next)).isTrue();
            assertThat(holds.release(near, next)).isTrue();
            await().during(Duration.ofMillis(300))
                    .atMost(Duration.ofSeconds(10))
                    .until(() -> keys() == 0);
        }
    }

    /** The first copy of the acquire reaches the server after its connection has broken and the claim was released. */
    @Test
    void acquireArrivesAfterItsConnectionClosed() throws Exception {
        try (DelayingProxy late = new DelayingProxy(server.port());
                LockBackend slow = ClientProxies.connect("etcd://127.0.0.1:" + late.port(), CALL_TIMEOUT, Map.of())) {
            Hold first = holds.sure(slow, name, LEASE);
            assertThat(holds.release(slow, first)).isTrue();
            late.holdBack();
            Claim claim = Holds.claim(name, LEASE);
            assertThat(slow.acquire(claim, Duration.ZERO).grant())
                    .as("resent over a new connection")
                    .isPresent();
            // The release uses another connection, and overtakes the delayed acquire.
            late.disconnectClients();
            await().atMost(Duration.ofSeconds(20)).ignoreExceptions().until(() -> {
                slow.release(claim);
                return true;
            });
            late.deliver();
            await().during(Duration.ofMillis(500))
                    .atMost(Duration.ofSeconds(10))
                    .until(() -> keys() == 0);
            Hold next = holds.sure(near, name, LEASE);
            assertThat(holds.release(near, next)).isTrue();
        }
    }

    // Cleanup

    /** A closed client leaves no keys, watches or non-daemon threads, and its etcd leases expire. */
    @Test
    void aClientThatIsClosedLeavesNothing() throws Exception {
        near.close();
        far.close();
        await().atMost(Duration.ofSeconds(30)).until(() -> server.metric("etcd_debugging_mvcc_watcher_total") == 0);
        int leases = server.leases();
        for (int round = 0; round < (THOROUGH ? 3 : 1); round++) {
            LockBackend client =
                    ClientProxies.connect("etcd://127.0.0.1:" + server.port(), Duration.ofSeconds(3), Map.of());
            List<Hold> all = new ArrayList<>();
            for (int i = 0; i < 20; i++) {
                all.add(holds.sure(client, name + "-" + i, Duration.ofSeconds(2)));
            }
            Claim second = Holds.claim(name + "-0", Duration.ofSeconds(2));
            assertThat(client.acquire(second, Duration.ofMillis(200)).grant()).isEmpty();
            for (Hold hold : all) {
                assertThat(holds.release(client, hold)).isTrue();
            }
            client.close();
        }
        String start = StoredLayout.of(StoredLayout.PREFIX, name + "-").start();
        assertThat(server.count(start.substring(0, start.length() - 1))).isZero();
        assertThat(server.metric("etcd_debugging_mvcc_watcher_total")).isZero();
        // Unused etcd leases expire by themselves.
        await().atMost(Duration.ofSeconds(20)).until(() -> server.leases() <= leases);
        assertThatThrownBy(() -> far.acquire(Holds.claim(name, LEASE), Duration.ZERO))
                .isInstanceOf(LockStoreException.class)
                .hasMessageContaining("closed");
        await().atMost(Duration.ofSeconds(15))
                .until(() -> Thread.getAllStackTraces().keySet().stream()
                        .noneMatch(thread ->
                                !thread.isDaemon() && thread.getName().matches("(?i).*(jetcd|vert|grpc|netty).*")));
    }

    /**
     * Another thread closes the client while calls are in progress. Every call ends, and reports that the client is
     * closed.
     */
    @Test
    void aClientIsClosedWhileItIsUsed() throws Exception {
        Hold hold = holds.sure(near, name, LEASE);
        List<Future<Throwable>> all = new ArrayList<>();
        for (int i = 0; i < 12; i++) {
            String own = i % 3 == 0 ? name : name + "-" + i;
            all.add(threads.submit(() -> catchThrowable(() -> {
                while (true) {
                    Claim claim = Holds.claim(own, LEASE);
                    far.acquire(claim, Duration.ofSeconds(60)).grant().ifPresent(grant -> far.renew(List.of(grant)));
                    far.release(claim);
                }
            })));
        }
        await().until(() -> keys() == 5);
        far.close();
        for (Future<Throwable> each : all) {
            assertThat(each.get(20, TimeUnit.SECONDS))
                    .isInstanceOf(LockStoreException.class)
                    .hasMessageContaining("closed");
        }
        assertThat(holds.renew(near, hold)).isTrue();
        assertThat(holds.release(near, hold)).isTrue();
    }

    /** The client pauses between connection attempts to a server that closes every connection. */
    @Test
    void connectionAttemptsBackOff() throws Exception {
        Hold hold = holds.sure(far, name, LEASE);
        AtomicInteger connections = new AtomicInteger();
        try (ServerSocket closingServer = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
            Thread acceptor = new Thread(() -> {
                while (!closingServer.isClosed()) {
                    try {
                        closingServer.accept().close();
                        connections.incrementAndGet();
                    } catch (IOException e) {
                        // The server socket was closed.
                    }
                }
            });
            acceptor.start();
            int port = closingServer.getLocalPort();
            LockStoreException e =
                    unanswered(() -> ClientProxies.connect("etcd://127.0.0.1:" + port, CALL_TIMEOUT, Map.of())
                            .close());
            assertThat(e.getMessage()).contains("127.0.0.1:" + port);
            assertThat(connections.get()).as("connections in a call").isBetween(1, 50);
        }
        assertThat(holds.release(far, hold)).isTrue();
    }
}
