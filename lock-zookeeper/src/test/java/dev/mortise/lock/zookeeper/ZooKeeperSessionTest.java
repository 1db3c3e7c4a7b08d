package dev.mortise.lock.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Loss;
import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.TestSeed;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.tck.TcpProxy;
import dev.mortise.lock.zookeeper.ProxiedClient.RenewalResult;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooKeeper;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;

/** Tests locks on one server with lost responses, expired sessions, deleted nodes and interrupts. */
@Thorough
class ZooKeeperSessionTest {
    private static final Random RANDOM = new Random(TestSeed.get());

    private static final Duration LEASE = Duration.ofSeconds(10);
    private static final Duration SHORT = Duration.ofSeconds(1);
    private static final Duration LONGEST = Duration.ofSeconds(30);

    private static ZooKeeperServer server;
    private static ZooKeeper inspector;

    private final Holds holds = new Holds();
    private ProxiedClient a;
    private ProxiedClient b;

    @BeforeAll
    static void open() throws Exception {
        server = new ZooKeeperServer("tickTime=100", "minSessionTimeout=200", "maxSessionTimeout=60000");
        inspector = Inspector.open("127.0.0.1:" + server.port());
    }

    @AfterAll
    static void close() throws Exception {
        inspector.close();
        server.close();
    }

    @BeforeEach
    void connect() {
        a = new ProxiedClient(0, holds, List.of(server.port()), Map.of());
        b = new ProxiedClient(1, holds, List.of(server.port()), Map.of());
    }

    @AfterEach
    void checkHistory() throws Exception {
        try {
            a.heal();
            b.heal();
            holds.judge(false);
        } finally {
            a.close();
            b.close();
        }
    }

    private TcpProxy proxy() {
        return a.proxies.get(0);
    }

    private static <T> FutureTask<T> inAThread(Callable<T> work) {
        FutureTask<T> task = new FutureTask<>(work);
        Thread thread = new Thread(task, "test-call");
        thread.setDaemon(true);
        thread.start();
        return task;
    }

    private FutureTask<Optional<Hold>> waits(ProxiedClient client, Claim claim) throws Exception {
        FutureTask<Optional<Hold>> wait = inAThread(() -> holds.take(client.backend, claim, LONGEST));
        await().atMost(LONGEST).until(() -> !nodes(claim).isEmpty());
        return wait;
    }

    private static List<String> nodes(Claim claim) throws KeeperException, InterruptedException {
        return Inspector.of(inspector, claim);
    }

    private static void nothingIsLeftOf(Claim claim) {
        await().atMost(LONGEST).until(() -> nodes(claim).isEmpty());
    }

    // Lost responses

    /**
     * The node exists, but its client does not know. The client finds it again, or the following release deletes it.
     */
    @RepeatedTest(3)
    void theReplyToAnAcquireIsLost() throws Exception {
        Claim claim = Holds.claim("a", LEASE);
        a.release(a.acquireEventually("warm", LEASE));
        proxy().loseReplyTo(bytes -> bytes.contains(claim.owner()));
        try {
            Hold hold =
                    holds.take(a.backend, claim, Duration.ZERO).orElseThrow(() -> new AssertionError("nobody has it"));
            assertThat(nodes(claim)).hasSize(1);
            assertThat(a.renew(hold)).isEqualTo(RenewalResult.LIVE);
            assertThat(a.release(hold)).isTrue();
        } catch (LockStoreException e) {
            assertThat(e.mayHaveTakenEffect()).isTrue();
            a.undoUntilAcknowledged(claim);
        }
        assertThat(nodes(claim)).isEmpty();
        assertThat(b.release(b.acquireNow("a", LEASE))).isTrue();
    }

    /**
     * The lock is held when the create's response is lost. The waiter must not pass the holder, or leave a node behind.
     */
    @Test
    void theReplyToAWaitersAcquireIsLost() throws Exception {
        Hold held = b.acquireEventually("a", LEASE);
        a.release(a.acquireEventually("warm", LEASE));
        Claim claim = Holds.claim("a", LEASE);
        proxy().loseReplyTo(bytes -> bytes.contains(claim.owner()));
        FutureTask<Optional<Hold>> wait = inAThread(() -> holds.take(a.backend, claim, LONGEST));
        try {
            wait.get(4, TimeUnit.SECONDS);
            throw new AssertionError("passed the holder");
        } catch (TimeoutException e) {
            // The waiter is still waiting, as expected.
            assertThat(b.release(held)).isTrue();
            Hold next = wait.get(30, TimeUnit.SECONDS).orElseThrow();
            assertThat(next.token).isGreaterThan(held.token);
            assertThat(a.release(next)).isTrue();
        } catch (ExecutionException e) {
            assertThat(e).hasCauseInstanceOf(LockStoreException.class);
            a.undoUntilAcknowledged(claim);
            assertThat(b.release(held)).isTrue();
        }
        assertThat(nodes(claim)).isEmpty();
        assertThat(b.release(b.acquireNow("a", LEASE))).isTrue();
    }

    /** The lock becomes free, and the response to the waiter's next request for its own node is lost. */
    @Test
    void theReplyToAConfirmationIsLost() throws Exception {
        Hold held = b.acquireEventually("a", LEASE);
        Claim claim = Holds.claim("a", LEASE);
        FutureTask<Optional<Hold>> wait = waits(a, claim);
        proxy().loseReplyTo(bytes -> bytes.contains(claim.owner()));
        assertThat(b.release(held)).isTrue();
        try {
            Hold next = wait.get(30, TimeUnit.SECONDS).orElseThrow();
            assertThat(next.token).isGreaterThan(held.token);
            assertThat(a.renew(next)).isEqualTo(RenewalResult.LIVE);
            assertThat(a.release(next)).isTrue();
        } catch (ExecutionException e) {
            assertThat(e).hasCauseInstanceOf(LockStoreException.class);
            a.undoUntilAcknowledged(claim);
        }
        assertThat(nodes(claim)).isEmpty();
        assertThat(b.release(b.acquireNow("a", LEASE))).isTrue();
    }

    /** The outcome of the release is unknown, so it is retried until the store acknowledges it. */
    @RepeatedTest(3)
    void theReplyToAReleaseIsLost() throws Exception {
        Hold hold = a.acquireEventually("a", LEASE);
        proxy().loseReplyTo(bytes -> bytes.contains(hold.claim.owner()));
        a.undoUntilAcknowledged(hold.claim);
        ProxiedClient.stop(hold);
        assertThat(a.backend.release(hold.claim)).as("once more").isFalse();
        assertThat(nodes(hold.claim)).isEmpty();
        // Both this client and another can acquire the lock afterwards.
        Hold again = a.acquireEventually("a", LEASE);
        assertThat(a.release(again)).isTrue();
        assertThat(b.release(b.acquireNow("a", LEASE))).isTrue();
    }

    /** The next waiter belongs to the same client as the release whose response is lost. */
    @RepeatedTest(3)
    void theReplyToAReleaseIsLostWhileALocalWaiterIsQueued() throws Exception {
        Hold held = a.acquireEventually("a", LEASE);
        Claim claim = Holds.claim("a", LEASE);
        FutureTask<Optional<Hold>> wait = waits(a, claim);
        proxy().loseReplyTo(bytes -> bytes.contains(held.claim.owner()));
        ProxiedClient.stop(held);
        a.undoUntilAcknowledged(held.claim);
        grantedOrUndone(wait, claim, held);
    }

    /** An interrupt races with the grant. The waiter either gets the lock or leaves no node. */
    @Test
    void interruptRacesWithTheGrant() throws Exception {
        int granted = 0;
        // The window follows the time that a grant takes on this machine, so that either side can win.
        long windowNanos = 2_000_000;
        for (int i = 0; i < 200; i++) {
            Hold held = a.acquireEventually("a", LEASE);
            Claim claim = Holds.claim("a", LEASE);
            FutureTask<Optional<Hold>> wait = new FutureTask<>(() -> holds.take(a.backend, claim, LONGEST));
            Thread waiter = new Thread(wait, "test-call");
            waiter.setDaemon(true);
            waiter.start();
            await().atMost(LONGEST)
                    .pollInterval(Duration.ofMillis(2))
                    .until(() -> !nodes(claim).isEmpty());
            long delayNanos = RANDOM.nextLong(windowNanos);
            Thread other = new Thread(
                    () -> {
                        LockSupport.parkNanos(delayNanos);
                        waiter.interrupt();
                    },
                    "test-interrupt");
            other.start();
            assertThat(a.release(held)).isTrue();
            try {
                Optional<Hold> next = wait.get(40, TimeUnit.SECONDS);
                granted++;
                windowNanos -= windowNanos / 10;
                assertThat(a.release(next.orElseThrow())).isTrue();
            } catch (ExecutionException e) {
                assertThat(e).hasCauseInstanceOf(InterruptedException.class);
                windowNanos = Math.min(windowNanos + windowNanos / 10, TimeUnit.MILLISECONDS.toNanos(500));
                a.undoUntilAcknowledged(claim);
            }
            other.join();
            assertThat(nodes(claim)).isEmpty();
        }
        assertThat(granted).as("races of 200 that the grant won").isBetween(10, 190);
    }

    /** A renewal without a response has an unknown result, and does not end the lease. */
    @Test
    void theReplyToARenewalIsLost() throws Exception {
        Hold hold = a.acquireEventually("a", LEASE);
        Hold other = a.acquireEventually("other", LEASE);
        proxy().loseReplyTo(bytes -> bytes.contains(hold.claim.owner()));
        assertThat(a.renew(List.of(hold, other))).doesNotContain(RenewalResult.ENDED);
        await().atMost(LEASE)
                .until(
                        () -> a.renew(List.of(hold, other)),
                        answers -> answers.stream().allMatch(answer -> answer == RenewalResult.LIVE));
        assertThat(ProxiedClient.held(hold)).isTrue();
        assertThat(a.release(hold)).isTrue();
        assertThat(a.release(other)).isTrue();
    }

    /** The connection breaks before each of three renewals, and the lease survives. */
    @Test
    void someRenewalsFail() throws Exception {
        Hold hold = a.acquireEventually("a", LEASE);
        for (int i = 0; i < 3; i++) {
            proxy().cut();
            await().atMost(LEASE).until(() -> a.renew(hold) == RenewalResult.LIVE);
        }
        assertThat(ProxiedClient.held(hold)).isTrue();
        assertThat(a.release(hold)).isTrue();
    }

    /** The acquire and its undo both arrive after the caller has given up. No node remains. */
    @Test
    void acquireArrivesAfterItsCallerGaveUp() throws Exception {
        a.release(a.acquireEventually("warm", LEASE));
        proxy().requests(TcpProxy.Mode.HOLD);
        Claim claim = Holds.claim("a", LEASE);
        Stopwatch watch = Stopwatch.start();
        assertThatThrownBy(() -> a.backend.acquire(claim, Duration.ofMillis(500)))
                .isInstanceOf(LockStoreException.class)
                .hasMessageContaining("127.0.0.1:" + proxy().port());
        watch.assertWithin(ProxiedClient.CALL_TIMEOUT.plusMillis(500));
        assertThat(a.undo(claim)).isFalse();
        proxy().heal();
        a.undoUntilAcknowledged(claim);
        nothingIsLeftOf(claim);
        assertThat(b.release(b.acquireNow("a", LEASE))).isTrue();
        // The node must not appear later either.
        long end = System.nanoTime() + Duration.ofSeconds(2).toNanos();
        await().atMost(LONGEST).until(() -> {
            assertThat(nodes(claim)).isEmpty();
            return System.nanoTime() - end > 0;
        });
    }

    /**
     * Four clients queue for one lock while their connections break. Each is served, and no two hold the lock at once.
     */
    @Test
    void fourClientsQueueWhileConnectionsBreak() throws Exception {
        List<ProxiedClient> four = new ArrayList<>(List.of(a, b));
        try {
            four.add(new ProxiedClient(2, holds, List.of(server.port()), Map.of()));
            four.add(new ProxiedClient(3, holds, List.of(server.port()), Map.of()));
            long end = System.nanoTime() + Duration.ofSeconds(6).toNanos();
            List<FutureTask<Integer>> all = new ArrayList<>();
            for (ProxiedClient client : four) {
                all.add(inAThread(() -> acquireRepeatedly(client, end)));
            }
            Random random = new Random(7);
            while (System.nanoTime() - end < 0) {
                TimeUnit.MILLISECONDS.sleep(random.nextInt(300));
                four.get(random.nextInt(4)).proxies.get(0).cut();
            }
            for (FutureTask<Integer> each : all) {
                assertThat(each.get()).isGreaterThan(5);
            }
        } finally {
            four.subList(2, four.size()).forEach(ProxiedClient::close);
        }
    }

    private int acquireRepeatedly(ProxiedClient client, long end) throws Exception {
        int count = 0;
        while (System.nanoTime() - end < 0) {
            Claim claim = Holds.claim("line", LEASE);
            try {
                Hold hold = holds.take(client.backend, claim, LONGEST)
                        .orElseThrow(() -> new AssertionError("forgotten: " + claim));
                TimeUnit.MICROSECONDS.sleep(RANDOM.nextInt(3_000));
                client.release(hold);
                count++;
            } catch (LockStoreException e) {
                client.undoUntilAcknowledged(claim);
            }
        }
        return count;
    }

    // Sessions

    /** The end of a session ends each of its claims, and no claim of another session. */
    @Test
    void aSessionThatEndsEndsAllItsClaims() throws Exception {
        List<Hold> all = new ArrayList<>();
        for (String name : List.of("a", "b", "c")) {
            all.add(a.acquireEventually(name, LEASE));
        }
        Hold others = b.acquireEventually("d", LEASE);
        for (Hold hold : all) {
            for (String path : nodes(hold.claim)) {
                Inspector.expireOwner(inspector, server.connectString(), path);
            }
        }
        List<Hold> next = new ArrayList<>();
        for (Hold hold : all) {
            ProxiedClient.stop(hold); // The store has ended the hold, as in an eviction.
            next.add(b.acquireNow(hold.claim.name(), LEASE));
        }
        await().atMost(LONGEST)
                .until(
                        () -> a.renew(all),
                        answers -> answers.stream().allMatch(answer -> answer == RenewalResult.ENDED));
        for (Hold hold : all) {
            await().atMost(LONGEST).ignoreExceptions().until(() -> !a.backend.release(hold.claim));
        }
        assertThat(b.renew(next)).containsOnly(RenewalResult.LIVE);
        for (Hold hold : next) {
            assertThat(b.release(hold)).isTrue();
        }
        assertThat(b.renew(others)).isEqualTo(RenewalResult.LIVE);
        assertThat(b.release(others)).isTrue();
        // The client continues with a new session.
        Hold again = a.acquireEventually("a", LEASE);
        assertThat(a.release(again)).isTrue();
    }

    /** Each lease reports its own loss, and the client keeps working. */
    @Test
    void eachLeaseOfAnExpiredSessionReportsItsLoss() throws Exception {
        List<Loss> losses = new CopyOnWriteArrayList<>();
        try (LockClient client = LockClient.connect("zookeeper://127.0.0.1:" + server.port())) {
            List<Lease> leases = new ArrayList<>();
            for (String name : List.of("l1", "l2", "l3")) {
                Lease lease = client.lock(name)
                        .withLease(Duration.ofSeconds(12))
                        .tryAcquire()
                        .orElseThrow();
                lease.onLoss(losses::add);
                leases.add(lease);
            }
            Inspector.expireOwner(inspector, server.connectString(), node("l1"));
            await().atMost(LONGEST).until(() -> losses.size() == 3);
            assertThat(losses.stream().map(Loss::name)).containsExactlyInAnyOrder("l1", "l2", "l3");
            assertThat(losses.stream().map(Loss::reason)).containsOnly(Loss.Reason.REVOKED);
            assertThat(leases).noneMatch(Lease::isHeld);
            assertThat(client.lock("l1").tryAcquire(LONGEST)).isPresent();
        }
    }

    /** Returns the path of the only claim of this name. */
    private static String node(String name) throws Exception {
        for (String path : Inspector.all(inspector)) {
            if (path.contains(name) && Inspector.session(inspector, path) != 0) {
                return path;
            }
        }
        throw new AssertionError("no claim of " + name);
    }

    /** A waiter's node ends with its session. The waiter must rejoin the queue or fail, and must not wait forever. */
    @Test
    void waiterWhoseSessionExpiresRejoinsOrFails() throws Exception {
        Hold held = b.acquireEventually("a", LEASE);
        Claim claim = Holds.claim("a", LEASE);
        FutureTask<Optional<Hold>> wait = waits(a, claim);
        Inspector.expireOwner(inspector, server.connectString(), nodes(claim).get(0));
        // The waiter must not be granted the lock while the other client holds it.
        assertThat(b.renew(held)).isEqualTo(RenewalResult.LIVE);
        try {
            wait.get(2, TimeUnit.SECONDS);
            throw new AssertionError("passed the holder");
        } catch (TimeoutException | ExecutionException e) {
            assertThat(b.release(held)).isTrue();
        }
        grantedOrUndone(wait, claim, held);
    }

    private void grantedOrUndone(FutureTask<Optional<Hold>> wait, Claim claim, Hold before) throws Exception {
        try {
            Optional<Hold> next = wait.get(40, TimeUnit.SECONDS);
            if (next.isPresent()) {
                assertThat(next.get().token).isGreaterThan(before.token);
                assertThat(nodes(claim)).hasSize(1);
                assertThat(b.take(claim.name(), LEASE, Duration.ZERO)).isEmpty();
                assertThat(a.renew(next.get())).isEqualTo(RenewalResult.LIVE);
                assertThat(a.release(next.get())).isTrue();
            } else {
                throw new AssertionError("a waiter was refused, although it was free");
            }
        } catch (ExecutionException e) {
            assertThat(e).hasCauseInstanceOf(LockStoreException.class);
            a.undoUntilAcknowledged(claim);
        }
        nothingIsLeftOf(claim);
        assertThat(b.release(b.acquireNow(claim.name(), LEASE))).isTrue();
    }

    /** Another client takes over the session and then closes it. The holder's renewal must report the end. */
    @Test
    void holdEndsWhenItsSessionIsTakenOverAndClosed() throws Exception {
        Hold hold = a.acquireEventually("a", SHORT.multipliedBy(3));
        long session = Inspector.session(inspector, nodes(hold.claim).get(0));
        ZooKeeper thief = Inspector.take("127.0.0.1:" + server.port(), session);
        try {
            // Both clients compete for the session. Every renewal's result must still be correct.
            for (int i = 0; i < 5; i++) {
                a.renew(hold);
            }
        } finally {
            thief.close();
        }
        ProxiedClient.stop(hold);
        Hold next = b.acquireEventually("a", LEASE);
        assertThat(next.token).isGreaterThan(hold.token);
        await().atMost(LONGEST).until(() -> a.renew(List.of(hold)).contains(RenewalResult.ENDED));
        a.undoUntilAcknowledged(hold.claim);
        assertThat(b.release(next)).isTrue();
    }

    // Nodes deleted by other clients

    private static void delete(String path) throws InterruptedException, KeeperException {
        inspector.delete(path, -1);
    }

    @Test
    void holdersNodeIsDeleted() throws Exception {
        Hold hold = a.acquireEventually("a", LEASE);
        Hold other = a.acquireEventually("other", LEASE);
        ProxiedClient.stop(hold);
        delete(nodes(hold.claim).get(0));
        Hold next = b.acquireNow("a", LEASE);
        assertThat(next.token).isGreaterThan(hold.token);
        assertThat(a.renew(List.of(hold, other))).containsExactly(RenewalResult.ENDED, RenewalResult.LIVE);
        assertThat(a.backend.release(hold.claim)).isFalse();
        assertThat(b.renew(next)).isEqualTo(RenewalResult.LIVE);
        assertThat(b.release(next)).isTrue();
        assertThat(a.release(other)).isTrue();
    }

    @Test
    void waitersPredecessorIsDeleted() throws Exception {
        Hold held = b.acquireEventually("a", LEASE);
        Claim claim = Holds.claim("a", LEASE);
        FutureTask<Optional<Hold>> wait = waits(a, claim);
        ProxiedClient.stop(held);
        delete(nodes(held.claim).get(0));
        Hold next = wait.get(30, TimeUnit.SECONDS).orElseThrow();
        assertThat(next.token).isGreaterThan(held.token);
        assertThat(b.renew(List.of(held))).containsOnly(RenewalResult.ENDED);
        assertThat(a.release(next)).isTrue();
    }

    /** The waiter behind the deleted node must not get the lock while the holder has it. */
    @Test
    void waiterInTheMiddleIsDeleted() throws Exception {
        Hold held = b.acquireEventually("a", LEASE);
        Claim middle = Holds.claim("a", LEASE);
        FutureTask<Optional<Hold>> first = waits(a, middle);
        Claim last = Holds.claim("a", LEASE);
        FutureTask<Optional<Hold>> second = waits(b, last);
        delete(nodes(middle).get(0));
        try {
            second.get(1, TimeUnit.SECONDS);
            throw new AssertionError("passed the holder");
        } catch (TimeoutException e) {
            assertThat(b.renew(held)).isEqualTo(RenewalResult.LIVE);
        }
        assertThat(b.release(held)).isTrue();
        Hold next = second.get(30, TimeUnit.SECONDS).orElseThrow();
        assertThat(b.release(next)).isTrue();
        grantedOrUndone(first, middle, held);
    }

    /** ZooKeeper can remove an empty container at any time, even just before a claim's node is created in it. */
    @Test
    void containerIsRemovedRepeatedly() throws Exception {
        Hold first = a.acquireEventually("reaped", LEASE);
        String node = nodes(first.claim).get(0);
        String parent = node.substring(0, node.lastIndexOf('/'));
        assertThat(a.release(first)).isTrue();
        FutureTask<Integer> reaper = reaper(parent);
        long last = first.token;
        long end = System.nanoTime() + Duration.ofSeconds(3).toNanos();
        int count = 0;
        try {
            while (System.nanoTime() - end < 0 || count < 20) {
                ProxiedClient client = count++ % 2 == 0 ? a : b;
                Hold hold = client.acquireNow("reaped", LEASE);
                assertThat(hold.token).isGreaterThan(last);
                last = hold.token;
                assertThat(client.renew(hold)).isEqualTo(RenewalResult.LIVE);
                assertThat(client.release(hold)).isTrue();
            }
        } finally {
            reaper.cancel(true);
        }
    }

    private static FutureTask<Integer> reaper(String parent) {
        return inAThread(() -> {
            int reaped = 0;
            while (!Thread.currentThread().isInterrupted()) {
                try {
                    inspector.delete(parent, -1);
                    reaped++;
                } catch (KeeperException.NoNodeException | KeeperException.NotEmptyException e) {
                    // The loop retries until the container exists and is empty.
                } catch (InterruptedException e) {
                    break;
                }
            }
            return reaped;
        });
    }

    /** Two clients compete while the container is removed at random, which restarts its sequence numbers. */
    @Test
    void containerIsRemovedUnderContention() throws Exception {
        Hold first = a.acquireEventually("counted", LEASE);
        String node = nodes(first.claim).get(0);
        assertThat(a.release(first)).isTrue();
        long end = System.nanoTime() + Duration.ofSeconds(4).toNanos();
        FutureTask<Integer> other = inAThread(() -> {
            Random random = new Random(5);
            int count = 0;
            while (System.nanoTime() - end < 0) {
                TimeUnit.MICROSECONDS.sleep(random.nextInt(20_000));
                assertThat(b.release(b.acquireEventually("counted", LEASE))).isTrue();
                count++;
            }
            return count;
        });
        Random random = new Random(6);
        int count = 0;
        while (System.nanoTime() - end < 0) {
            // Delete only occasionally, so that the sequence numbers can grow.
            if (random.nextInt(20) == 0) {
                try {
                    inspector.delete(node.substring(0, node.lastIndexOf('/')), -1);
                } catch (KeeperException.NoNodeException | KeeperException.NotEmptyException e) {
                    // A later round tries again.
                }
            }
            assertThat(a.release(a.acquireEventually("counted", LEASE))).isTrue();
            count++;
        }
        assertThat(other.get()).isGreaterThan(5);
        assertThat(count).isGreaterThan(20);
    }

    // Interrupts

    /** Acquires are interrupted at random moments, sometimes twice, and must leave no node. */
    @Test
    void interruptedAcquiresLeaveNothing() throws Exception {
        proxy().delayReplies(Duration.ofMillis(3));
        Random random = new Random(3);
        Hold held = b.acquireEventually("b", LEASE);
        for (int i = 0; i < 60; i++) {
            String name = i % 2 == 0 ? "a" : "b";
            Claim claim = Holds.claim(name, LEASE);
            FutureTask<Attempt> task = new FutureTask<>(() -> a.backend.acquire(claim, LONGEST));
            Thread thread = new Thread(task, "interrupted");
            thread.start();
            TimeUnit.MICROSECONDS.sleep(random.nextInt(15_000));
            thread.interrupt();
            if (random.nextBoolean()) {
                TimeUnit.MICROSECONDS.sleep(random.nextInt(5_000));
                thread.interrupt();
            }
            try {
                // A grant that arrives despite the interrupt is released below.
                task.get(20, TimeUnit.SECONDS);
            } catch (ExecutionException e) {
                assertThat(e.getCause()).isInstanceOfAny(InterruptedException.class, LockStoreException.class);
            }
            a.undoUntilAcknowledged(claim);
            assertThat(nodes(claim)).isEmpty();
            if (i % 10 == 9) {
                assertThat(b.renew(held)).isEqualTo(RenewalResult.LIVE);
            }
        }
        assertThat(b.release(b.acquireNow("a", LEASE))).isTrue();
        assertThat(b.release(held)).isTrue();
    }

    // Names

    /** Different names are different locks, and no lock's node is inside another's. */
    @Test
    void similarNamesAreSeparateLocks() throws Exception {
        List<String> names = List.of(
                "x",
                "x/0",
                "/x",
                "x/",
                "//",
                "/",
                ".",
                "..",
                "../x",
                "x/..",
                "./x",
                "x/lock-0000000000",
                "x/_c_1-lock-1",
                "zookeeper",
                "/zookeeper/config",
                "%",
                "%2F",
                "x%2F0",
                "\0",
                "a\0b",
                "\u0001",
                "\t\n\r",
                "\u007f",
                "\u0085",
                "\u009f",
                "\ufff0",
                "\uffff",
                "\ue000",
                "\uf8ff",
                "\ud83d\ude00",
                "\u00e4",
                "a\u0308",
                "X",
                " ",
                "x ",
                "n".repeat(512),
                "n".repeat(511),
                "\u20ac".repeat(170),
                "\0".repeat(512),
                "/".repeat(512),
                ".".repeat(512));
        List<Hold> all = new ArrayList<>();
        for (String name : names) {
            all.add(a.acquireNow(name, LEASE));
        }
        for (String name : names) {
            assertThat(b.take(name, LEASE, Duration.ZERO)).isEmpty();
        }
        // All locks are below one root node.
        assertThat(inspector.getChildren("/", false)).containsExactlyInAnyOrder("zookeeper", "mortise");
        assertThat(inspector.getChildren("/zookeeper", false)).containsOnly("config", "quota");
        assertThat(a.renew(all)).containsOnly(RenewalResult.LIVE);
        for (Hold hold : all) {
            assertThat(a.release(hold)).isTrue();
        }
        await().atMost(LONGEST).until(() -> Inspector.ofAll(inspector).isEmpty());
    }
}
