package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.TcpProxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Injects each kind of fault into any two of five servers, and checks that the backend keeps its guarantees. */
@Thorough
class FaultTest {
    private static final Duration LEASE = Duration.ofSeconds(20);

    private static Deployment five;
    private final Holds holds = new Holds();

    @BeforeAll
    static void open() {
        five = Deployment.five();
    }

    @AfterAll
    static void close() {
        five.close();
    }

    @AfterEach
    void heal() {
        for (int i = 0; i < 5; i++) {
            resume(i);
        }
    }

    private static void resume(int i) {
        five.servers.get(i).signal("CONT");
        five.proxies.get(i).heal();
        five.proxies.get(i).cut();
    }

    static Stream<List<Integer>> anyTwo() {
        List<List<Integer>> pairs = new ArrayList<>();
        for (int a = 0; a < 5; a++) {
            for (int b = a + 1; b < 5; b++) {
                pairs.add(List.of(a, b));
            }
        }
        return pairs.stream();
    }

    /**
     * Acquires the lock at all five servers. A grant at a bare majority would not survive the failure of two of its
     * servers.
     */
    private Hold atAllFive(LockBackend client, String name) throws InterruptedException {
        while (true) {
            Hold hold = holds.sure(client, name, LEASE);
            long end = System.nanoTime() + Duration.ofSeconds(3).toNanos();
            while (System.nanoTime() - end < 0) {
                if (five.isEverywhere(name)) {
                    return hold;
                }
            }
            holds.release(client, hold);
        }
    }

    /** Injects the fault into two servers, and checks that renewals, refusals, releases and new grants still work. */
    private void worksWithout(List<Integer> two, Consumer<Integer> fault) throws InterruptedException {
        LockBackend a = five.client();
        LockBackend b = five.client();
        String name = "two-" + two + "-" + System.nanoTime();
        Hold before = atAllFive(a, name);
        two.forEach(fault);
        await().atMost(Duration.ofSeconds(10)).ignoreExceptions().until(() -> holds.renew(a, before));
        assertThat(holds.take(b, name, LEASE)).as("held by another").isEmpty();
        Hold other = holds.sure(b, name + "-other", LEASE);
        assertThat(holds.release(a, before)).as("released").isTrue();
        Hold after = holds.sure(b, name, LEASE);
        assertThat(after.token).isGreaterThan(before.token);
        await().atMost(Duration.ofSeconds(10)).ignoreExceptions().until(() -> holds.renew(b, after));
        assertThat(holds.release(b, after)).isTrue();
        assertThat(holds.release(b, other)).isTrue();
        assertThat(a.holder(name)).isEmpty();
        a.close();
        b.close();
        holds.judge(false);
    }

    /** The proxies reset their connections and refuse new ones, as a killed server would. */
    @ParameterizedTest
    @MethodSource("anyTwo")
    void anyTwoAreGone(List<Integer> two) throws InterruptedException {
        worksWithout(two, i -> {
            five.proxies.get(i).refuse(true);
            five.proxies.get(i).cut();
        });
    }

    @ParameterizedTest
    @MethodSource("anyTwo")
    void anyTwoAreFrozen(List<Integer> two) throws InterruptedException {
        worksWithout(two, i -> five.servers.get(i).signal("STOP"));
    }

    /** The scripts run, but their responses never arrive. */
    @ParameterizedTest
    @MethodSource("anyTwo")
    void repliesOfAnyTwoAreLost(List<Integer> two) throws InterruptedException {
        worksWithout(two, i -> five.proxies.get(i).replies(TcpProxy.Mode.DROP));
    }

    /**
     * Some responses are dropped on connections that stay open. No later response may be matched to the wrong request.
     */
    @Test
    void responsesAreNotMixedUp() throws InterruptedException {
        LockBackend a = five.client();
        LockBackend b = five.client();
        Hold held = atAllFive(b, "mixed");
        for (int round = 0; round < 20; round++) {
            five.proxies.forEach(p -> p.replies(TcpProxy.Mode.DROP));
            // All five servers accept this acquire, but their responses are dropped.
            Thread acquirer = new Thread(() -> {
                try {
                    a.acquire(Holds.claim("free", LEASE), Duration.ZERO);
                } catch (LockStoreException | InterruptedException e) {
                    // The dropped responses may make this acquire fail.
                }
            });
            acquirer.start();
            long end = System.nanoTime() + 20_000_000;
            await().pollInterval(Duration.ofMillis(1)).until(() -> System.nanoTime() - end > 0);
            five.proxies.forEach(TcpProxy::heal);
            try {
                assertThat(holds.take(a, "mixed", LEASE)).isEmpty();
            } catch (LockStoreException e) {
                // A failure is also correct; only a grant would be wrong.
            }
            acquirer.join();
        }
        assertThat(holds.release(b, held)).isTrue();
    }

    /** Without a majority, a call fails in time with each server's reason, and never reports "held". */
    @Test
    void callsFailWithoutAMajority() throws InterruptedException {
        LockBackend a = five.client();
        LockBackend b = five.client();
        Hold hold = atAllFive(a, "three");
        for (Consumer<Integer> fault : List.<Consumer<Integer>>of(
                i -> five.servers.get(i).signal("STOP"),
                i -> {
                    five.proxies.get(i).refuse(true);
                    five.proxies.get(i).cut();
                },
                i -> five.proxies.get(i).requests(TcpProxy.Mode.HOLD))) {
            for (int i = 0; i < 3; i++) {
                fault.accept(i);
            }
            Stopwatch watch = Stopwatch.start();
            LockStoreException e = catchThrowableOfType(
                    LockStoreException.class, () -> b.acquire(Holds.claim("three", LEASE), Duration.ofSeconds(60)));
            watch.assertWithin(Deployment.CALL_TIMEOUT);
            for (int i = 0; i < 5; i++) {
                assertThat(e)
                        .hasMessageContaining("127.0.0.1:" + five.proxies.get(i).port() + ": ");
            }
            assertThatThrownBy(() -> a.renew(List.of(hold.grant))).isInstanceOf(LockStoreException.class);
            assertThatThrownBy(() -> b.release(Holds.claim("three", LEASE))).isInstanceOf(LockStoreException.class);
            assertThatThrownBy(() -> b.holder("three")).isInstanceOf(LockStoreException.class);
            for (int i = 0; i < 3; i++) {
                resume(i);
            }
            await().atMost(Duration.ofSeconds(15)).ignoreExceptions().until(() -> holds.renew(a, hold));
            await().atMost(Duration.ofSeconds(15))
                    .ignoreExceptions()
                    .until(() -> holds.take(b, "three", LEASE).isEmpty());
        }
        assertThat(holds.release(a, hold)).isTrue();
        holds.judge(false);
    }

    /**
     * Two servers' responses are lost, and two others refuse connections. After its release, the failed attempt does
     * not block the next client.
     */
    @Test
    void failedAttemptLeavesNothing() throws InterruptedException {
        LockBackend a = five.client();
        LockBackend b = five.client();
        for (int i = 0; i < 2; i++) {
            five.proxies.get(i).replies(TcpProxy.Mode.DROP);
            five.proxies.get(i + 2).refuse(true);
            five.proxies.get(i + 2).cut();
        }
        var claim = Holds.claim("leaves", LEASE);
        LockStoreException e = catchThrowableOfType(LockStoreException.class, () -> a.acquire(claim, Duration.ZERO));
        assertThat(e.mayHaveTakenEffect()).isTrue();
        assertThatThrownBy(() -> a.release(claim)).isInstanceOf(LockStoreException.class); // The engine would do this.
        for (int i = 0; i < 5; i++) {
            five.proxies.get(i).heal();
            five.proxies.get(i).cut();
        }
        await().atMost(Duration.ofSeconds(15)).ignoreExceptions().until(() -> {
            a.release(claim);
            return true;
        });
        holds.sure(b, "leaves", LEASE);
    }

    /** A proposal that is still in flight when its attempt ends arrives before its release, so it leaves no key. */
    @Test
    void lateRequestIsFollowedByItsRelease() throws InterruptedException {
        LockBackend a = five.client();
        LockBackend b = five.client();
        String name = "late-" + System.nanoTime();
        Hold held = atAllFive(b, name);
        // Two servers get the proposal late, and the others report that the lock is held.
        five.proxies.get(3).requests(TcpProxy.Mode.HOLD);
        five.proxies.get(4).requests(TcpProxy.Mode.HOLD);
        assertThat(holds.take(a, name, LEASE)).isEmpty();
        five.servers.get(3).ask("DEL", Deployment.lockKey(name));
        five.servers.get(4).ask("DEL", Deployment.lockKey(name));
        five.proxies.get(3).heal();
        five.proxies.get(4).heal();
        assertThat(holds.renew(b, held)).isTrue();
        assertThat(holds.release(b, held)).isTrue();
        await().atMost(Duration.ofSeconds(10))
                .untilAsserted(() -> assertThat(five.servers.stream()
                                .map(s -> s.ask("GET", Deployment.lockKey(name)))
                                .toList())
                        .containsOnlyNulls());
    }

    /** A server that has lost its cached scripts gets them again, and no call fails. */
    @Test
    void scriptsAreFlushed() throws InterruptedException {
        LockBackend a = five.client();
        for (int i = 0; i < 3; i++) {
            Hold hold = holds.sure(a, "scripts", LEASE);
            five.servers.forEach(s -> s.ask("SCRIPT", "FLUSH"));
            assertThat(holds.renew(a, hold)).isTrue();
            five.servers.forEach(s -> s.ask("SCRIPT", "FLUSH"));
            assertThat(holds.release(a, hold)).isTrue();
            five.servers.forEach(s -> s.ask("SCRIPT", "FLUSH"));
        }
        holds.judge(false);
    }

    /**
     * Connections break repeatedly. A release that misses a server is retried, so that its key does not block others
     * until the lease ends.
     */
    @Test
    void connectionsBreak() throws InterruptedException {
        LockBackend a = five.client();
        Duration lease = Duration.ofSeconds(30);
        for (int i = 0; i < 30; i++) {
            Hold hold = holds.sure(a, "broken-" + i % 2, lease);
            five.proxies.get(i % 5).cut();
            five.proxies.get((i + 1) % 5).cut();
            await().atMost(Duration.ofSeconds(30)).ignoreExceptions().until(() -> {
                holds.release(a, hold);
                return true;
            });
        }
        long last = System.nanoTime();
        await().atMost(lease).untilAsserted(() -> {
            for (RedisServer server : five.servers) {
                assertThat(server.ask("EXISTS", Deployment.lockKey("broken-0"), Deployment.lockKey("broken-1")))
                        .isEqualTo(0L);
            }
        });
        assertThat(Duration.ofNanos(System.nanoTime() - last))
                .as("by releases, not by the end of leases")
                .isLessThan(lease.minusSeconds(2));
        holds.judge(false);
    }
}
