package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.InCi;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests servers that lose their state, or restart with old data, while locks are held. */
@Thorough
class StateLossTest {
    private static final Duration LONGEST = Duration.ofSeconds(4);
    private static final Duration LEASE = Duration.ofSeconds(4);
    private static final Duration SOON = Duration.ofSeconds(30);

    private final Holds holds = new Holds();
    private Deployment five;

    private Deployment five() {
        five = new Deployment(5).option("attempt", "2s").option("longest-lease", "4s");
        five.initialise();
        return five;
    }

    @AfterEach
    void close() {
        if (five != null) {
            five.close();
        }
    }

    private static boolean hasState(RedisServer server) {
        return server.ask("HGET", "mortise:redlock", "run") != null;
    }

    private boolean renewed(LockBackend client, Hold hold) {
        try {
            return holds.renew(client, hold);
        } catch (LockStoreException e) {
            return false;
        }
    }

    /** Keeps renewing the lease until the condition is true. */
    private void holdUntil(LockBackend client, Hold hold, java.util.function.BooleanSupplier condition) {
        await().atMost(SOON).pollInterval(Duration.ofMillis(300)).until(() -> {
            assertThat(renewed(client, hold)).as("still held").isTrue();
            return condition.getAsBoolean();
        });
    }

    /** A server that had the lock restarts empty. It is readmitted, and the lock never has two holders. */
    @Test
    void serverThatRestartsEmptyIsReadmitted() throws InterruptedException {
        five();
        LockBackend a = five.client();
        LockBackend b = five.client();
        Hold hold = holds.sure(a, "x", LEASE);
        await().until(() -> five.isEverywhere("x"));
        // Leave the key at only three servers, so that the restart costs the holder its majority.
        for (int i = 3; i < 5; i++) {
            five.servers.get(i).ask("DEL", Deployment.lockKey("x"));
        }
        RedisServer lost = five.servers.get(0);
        lost.kill();
        lost.wipe();
        lost.start();
        for (int i = 0; i < 20; i++) {
            assertThat(holds.take(b, "x", LEASE))
                    .as("two others are free, and the empty one does not vote")
                    .isEmpty();
        }
        await().atMost(SOON).until(() -> {
            assertThat(holds.take(b, "x", LEASE).isPresent() && System.nanoTime() - hold.until < 0)
                    .as("two holders")
                    .isFalse();
            return hasState(lost) && System.nanoTime() - hold.until >= 0;
        });
        await().atMost(SOON)
                .ignoreExceptions()
                .until(() ->
                        holds.take(b, "y", LEASE).map(h -> holds.release(b, h)).orElse(false));
        holds.judge(false);
        long floor = Long.parseLong((String) lost.ask("HGET", "mortise:redlock", "floor"));
        assertThat(floor).as("floor").isGreaterThanOrEqualTo(hold.token);
    }

    /** The holder renews at the other servers while one is readmitted. That server then votes for the next grant. */
    @Test
    void leaseSurvivesTheLossOfOneServersState() throws InterruptedException {
        five();
        LockBackend a = five.client();
        LockBackend b = five.client();
        Hold hold = holds.sure(a, "x", LEASE);
        await().until(() -> five.isEverywhere("x"));
        RedisServer lost = five.servers.get(2);
        lost.ask("FLUSHALL");
        holdUntil(a, hold, () -> {
            try {
                assertThat(holds.take(b, "x", LEASE)).isEmpty();
            } catch (InterruptedException e) {
                throw new AssertionError(e);
            }
            return hasState(lost);
        });
        assertThat(holds.release(a, hold)).isTrue();
        // With two other servers paused, a grant needs the readmitted server's vote.
        await().atMost(SOON).ignoreExceptions().until(() -> {
            five.servers.get(0).signal("STOP");
            five.servers.get(1).signal("STOP");
            try {
                return holds.take(b, "x", LEASE).isPresent();
            } finally {
                five.servers.get(0).signal("CONT");
                five.servers.get(1).signal("CONT");
            }
        });
        holds.judge(false);
    }

    /** A server that restarts from an old snapshot has outdated fences and an outdated holder, which must not count. */
    @Test
    @InCi("a server that restarts with old data")
    void oldDataOfARestartedServerDoesNotCount() throws InterruptedException {
        five();
        LockBackend a = five.client();
        LockBackend b = five.client();
        Hold old = holds.sure(a, "x", LEASE);
        await().until(() -> five.isEverywhere("x"));
        RedisServer rolled = five.servers.get(1);
        rolled.ask("SAVE");
        assertThat(holds.release(a, old)).isTrue();
        // The lock is granted by the server that will lose it, and by two others.
        five.servers.get(3).signal("STOP");
        five.servers.get(4).signal("STOP");
        Hold hold = holds.sure(a, "x", LEASE);
        five.servers.get(3).signal("CONT");
        five.servers.get(4).signal("CONT");
        five.servers.get(3).ask("DEL", Deployment.lockKey("x"));
        five.servers.get(4).ask("DEL", Deployment.lockKey("x"));
        rolled.kill();
        rolled.start();
        assertThat(rolled.ask("HGET", StoredLayout.META, "high"))
                .as("the old token")
                .isEqualTo("" + old.token);
        for (int i = 0; i < 10; i++) {
            assertThat(holds.take(b, "x", LEASE)).isEmpty();
        }
        holds.sure(b, "x", LEASE);
        holds.judge(false);
        await().atMost(SOON).ignoreExceptions().until(() -> {
            holds.take(b, "y", LEASE);
            return Long.parseLong((String) rolled.ask("HGET", "mortise:redlock", "floor")) >= hold.token;
        });
    }

    /**
     * All servers are flushed while a lock is held. The next grant comes only after the longest lease, and has a larger
     * token.
     */
    @Test
    void lossOfAllStateDelaysTheNextGrant() throws InterruptedException {
        five();
        LockBackend a = five.client();
        LockBackend b = five.client();
        Hold hold = holds.sure(a, "x", LEASE);
        five.servers.forEach(s -> s.ask("FLUSHALL"));
        long flushed = System.nanoTime();
        LockStoreException e =
                catchThrowableOfType(LockStoreException.class, () -> b.acquire(Holds.claim("x", LEASE), Duration.ZERO));
        assertThat(e).hasMessageContaining("has lost its lock state");
        assertThat(renewed(a, hold)).as("nobody knows of it").isFalse();
        Hold next = holds.sure(b, "x", LEASE);
        assertThat(next.given - flushed).as("a longest lease later").isGreaterThanOrEqualTo(LONGEST.toNanos());
        assertThat(next.token).isGreaterThan(hold.token);
        holds.judge(false);
    }

    /** All servers are flushed, and an operator initialises them so that they vote at once. */
    @Test
    void operatorNeedNotWait() throws InterruptedException {
        five();
        LockBackend a = five.client();
        Hold hold = holds.sure(a, "x", LEASE);
        five.servers.forEach(s -> s.ask("FLUSHALL"));
        assertThat(five.initialise()).hasSize(5).allMatch(line -> line.contains("was initialised"));
        Hold next = holds.sure(a, "x", LEASE);
        assertThat(next.token).isGreaterThan(hold.token);
        assertThat(five.initialise()).containsExactly("nothing to do: every server that responds has valid lock state");
        holds.judge(true); // The operator has accepted the overlap.
    }

    /** A running client restores the deployment, but not before the holder's deadline. */
    @Test
    void runningClientRestoresALostMajority() throws InterruptedException {
        five();
        LockBackend a = five.client();
        Hold hold = holds.sure(a, "x", LEASE);
        for (int i = 0; i < 3; i++) {
            five.servers.get(i).ask("FLUSHALL");
        }
        assertThat(holds.sure(a, "x", LEASE).token).isGreaterThan(hold.token);
        holds.judge(false);
    }

    /** A new deployment starts to grant one longest lease after it was first seen, however many clients connect. */
    @Test
    void newDeploymentWaitsForTheLongestLease() throws Exception {
        five = new Deployment(5).option("attempt", "2s").option("longest-lease", "4s");
        long start = System.nanoTime();
        List<CompletableFuture<LockBackend>> opening = new ArrayList<>();
        for (int i = 0; i < 3; i++) {
            opening.add(CompletableFuture.supplyAsync(five::client, work -> new Thread(work).start()));
        }
        for (CompletableFuture<LockBackend> each : opening) {
            LockBackend client = each.get(60, TimeUnit.SECONDS);
            assertThat(client.guarantees().longestLease()).isEqualTo(LONGEST);
            assertThat(System.nanoTime() - start).isGreaterThanOrEqualTo(LONGEST.toNanos());
            Hold hold = holds.sure(client, "x", LEASE);
            assertThat(holds.release(client, hold)).isTrue();
        }
        holds.judge(false);
        // A client with other terms is refused, and a client without terms adopts the stored ones.
        assertThatThrownBy(five.option("longest-lease", "5s")::client)
                .isInstanceOf(LockStoreException.class)
                .hasMessageContaining("longest lease 5000 ms")
                .hasMessageContaining("longest lease 4000 ms");
        LockBackend other = five.opened(new RedlockProvider()
                .open(
                        dev.mortise.lock.spi.StoreUri.parse(five.text(), java.util.Map.of()),
                        Deployment.context(Deployment.CALL_TIMEOUT)));
        assertThat(other.guarantees().longestLease()).isEqualTo(LONGEST);
        assertThatThrownBy(() -> other.acquire(Holds.claim("x", Duration.ofMillis(4001)), Duration.ZERO))
                .isInstanceOf(IllegalArgumentException.class);
    }

    /** A client connects when an initialisation has reached only two of the servers. */
    @Test
    void openedInTheMiddleOfAnInitialisation() throws Exception {
        five = new Deployment(5).option("attempt", "10s").option("longest-lease", "10s");
        five.initialise();
        for (int i = 2; i < 5; i++) {
            five.servers.get(i).ask("FLUSHALL");
        }
        five.resetCalls();
        CompletableFuture<LockBackend> opening = CompletableFuture.supplyAsync(
                () -> five.client(Duration.ofSeconds(20)), work -> new Thread(work).start());
        // Wait until the client has read every server's state.
        await().atMost(SOON)
                .until(() -> five.servers.stream().allMatch(s -> s.calls().containsKey("hmget")));
        assertThat(five.initialise()).hasSize(3);
        LockBackend client = opening.get(60, TimeUnit.SECONDS);
        Hold hold = holds.sure(client, "x", LEASE);
        assertThat(holds.release(client, hold)).isTrue();
        holds.judge(false);
    }

    /** A server whose clock was set back votes again within one longest lease. */
    @Test
    void votingDelayIsCutToTheLongestLease() throws InterruptedException {
        five();
        for (RedisServer server : five.servers) {
            server.ask("HSET", "mortise:redlock", "ready", "9000000000000000");
        }
        LockBackend a = five.client();
        long start = System.nanoTime();
        holds.sure(a, "x", LEASE);
        assertThat(System.nanoTime() - start).isGreaterThan(LONGEST.toNanos() / 2);
    }
}
