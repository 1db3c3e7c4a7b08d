package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.internal.call.AcquireLimit;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Counts the commands, connections and threads that the backend uses. */
class CostTest {
    private static final Duration LEASE = Duration.ofMinutes(5);
    private static final Duration PATIENT = Duration.ofMinutes(1);

    private static Deployment five;
    private final Holds holds = new Holds();

    @BeforeAll
    static void open() {
        // Long time limits keep the counts exact on a busy machine.
        five = new Deployment(5).option("attempt", "1m").option("longest-lease", "10m");
        five.initialise();
        // Load the scripts. A release that is resent after NOSCRIPT would arrive after the next acquire.
        for (RedisServer server : five.servers) {
            for (Script script : Script.values()) {
                server.ask("SCRIPT", "LOAD", script.text());
            }
        }
    }

    @AfterAll
    static void close() {
        five.close();
    }

    private static long max(String command) {
        return five.servers.stream()
                .mapToLong(s -> s.calls().getOrDefault(command, 0L))
                .max()
                .orElseThrow();
    }

    /** Waits until no request is in flight. A call returns as soon as a majority has responded. */
    private static void settle() {
        List<List<Long>> before = new ArrayList<>();
        await().atMost(Duration.ofSeconds(60))
                .pollInterval(Duration.ofMillis(300))
                .until(() -> {
                    before.add(counts("evalsha"));
                    return before.size() > 1 && before.get(before.size() - 1).equals(before.get(before.size() - 2));
                });
    }

    private static List<Long> counts(String command) {
        return five.servers.stream()
                .map(s -> s.calls().getOrDefault(command, 0L))
                .toList();
    }

    private static void all(String command, long calls) {
        await().atMost(Duration.ofSeconds(60))
                .untilAsserted(() -> assertThat(counts(command)).containsOnly(calls));
    }

    @Test
    void oneCallToAcquireAndOneToRelease() throws InterruptedException {
        LockBackend a = five.client(PATIENT);
        holds.release(a, holds.sure(a, "warm", LEASE));
        settle();
        five.resetCalls();
        for (int i = 0; i < 100; i++) {
            Hold hold = holds.take(a, "cost", LEASE).orElseThrow();
            assertThat(holds.release(a, hold)).isTrue();
        }
        settle();
        all("evalsha", 200);
        all("del", 100);
        for (RedisServer server : five.servers) {
            assertThat(server.calls()).doesNotContainKeys("eval", "ping", "subscribe", "publish");
        }
        holds.judge(false);
    }

    @Test
    void acquiresBeyondTheLimitWaitInTheClient() throws Exception {
        LockBackend a = five.client(PATIENT);
        holds.release(a, holds.sure(a, "warm", LEASE));
        settle();
        five.resetCalls();
        List<FutureTask<Hold>> calls = new ArrayList<>();
        List<Thread> threads = new ArrayList<>();
        List<RedisServer> majority = five.servers.subList(1, 5);
        majority.forEach(server -> server.signal("STOP"));
        try {
            for (int i = 0; i < 2 * AcquireLimit.AT_ONCE; i++) {
                String name = "crowd-" + i;
                calls.add(new FutureTask<>(() -> holds.sure(a, name, LEASE)));
                threads.add(new Thread(calls.get(i)));
                threads.get(i).start();
            }
            await().until(() -> threads.stream().allMatch(thread -> thread.getState() == Thread.State.TIMED_WAITING));
            await().untilAsserted(() ->
                    assertThat(five.servers.get(0).calls()).containsEntry("evalsha", (long) AcquireLimit.AT_ONCE));
        } finally {
            majority.forEach(server -> server.signal("CONT"));
        }
        for (FutureTask<Hold> call : calls) {
            assertThat(holds.release(a, call.get())).isTrue();
        }
    }

    @Test
    void anInterruptedAcquireKeepsItsPermitUntilAMajorityHasResponded() throws Exception {
        LockBackend a = five.client(PATIENT);
        holds.release(a, holds.sure(a, "warm", LEASE));
        settle();
        five.resetCalls();
        List<RedisServer> majority = five.servers.subList(1, 5);
        majority.forEach(server -> server.signal("STOP"));
        FutureTask<Hold> later = new FutureTask<>(() -> holds.sure(a, "later", LEASE));
        try {
            List<Thread> threads = new ArrayList<>();
            for (int i = 0; i < AcquireLimit.AT_ONCE; i++) {
                String name = "crowd-" + i;
                threads.add(new Thread(new FutureTask<>(() -> holds.sure(a, name, LEASE))));
                threads.get(i).start();
            }
            await().untilAsserted(() ->
                    assertThat(five.servers.get(0).calls()).containsEntry("evalsha", (long) AcquireLimit.AT_ONCE));
            threads.forEach(Thread::interrupt);
            for (Thread thread : threads) {
                thread.join();
            }
            Thread caller = new Thread(later);
            caller.start();
            await().until(() -> caller.getState() == Thread.State.TIMED_WAITING
                    && Arrays.toString(caller.getStackTrace()).contains("AcquireLimit.enter"));
        } finally {
            majority.forEach(server -> server.signal("CONT"));
        }
        assertThat(holds.release(a, later.get())).isTrue();
    }

    /** A client whose clock is behind the others' tokens needs a second round only once, and then keeps up. */
    @Test
    void clientWithASlowClockKeepsUp() throws InterruptedException {
        LockBackend a = five.client(PATIENT);
        LockBackend b = five.client(PATIENT);
        for (int i = 0; i < 3; i++) {
            holds.release(a, holds.sure(a, "turns", LEASE));
            holds.release(b, holds.sure(b, "turns", LEASE));
        }
        settle();
        five.resetCalls();
        for (int i = 0; i < 20; i++) {
            holds.release(a, holds.take(a, "turns", LEASE).orElseThrow());
            holds.release(b, holds.take(b, "turns", LEASE).orElseThrow());
        }
        settle();
        // Forty acquires and releases take 80 requests. A client whose token lags behind the other's occasionally needs
        // a second round.
        assertThat(max("evalsha")).isBetween(80L, 120L);
        holds.judge(false);
    }

    @Test
    @Thorough("request counts under load")
    void oneCallToRenewAThousand() throws InterruptedException {
        LockBackend a = five.client(PATIENT);
        List<Grant> grants = new ArrayList<>();
        for (int i = 0; i < 1000; i++) {
            grants.add(holds.sure(a, "many-" + i, LEASE).grant);
        }
        settle();
        five.resetCalls();
        assertThat(a.renew(grants).live()).hasSize(1000);
        all("evalsha", 1);
        all("eval", 0);
        // A server may lack a few claims, if their tokens were overtaken by those of other names.
        assertThat(counts("pexpire")).allMatch(calls -> calls > 900 && calls <= 1000);
        grants.forEach(grant -> a.release(grant.claim()));
    }

    /**
     * Four clients with four threads each compete for one lock. Refused attempts add only a bounded number of requests.
     */
    @Test
    void fewCallsUnderContention() throws InterruptedException {
        List<LockClient> clients = new ArrayList<>();
        for (int i = 0; i < 4; i++) {
            clients.add(LockClient.connect(five.direct(), Map.of("lease", "4m", "call-timeout", "1m")));
        }
        try {
            for (LockClient client : clients) {
                client.lock("warm").run(lease -> {});
            }
            five.resetCalls();
            AtomicInteger acquired = new AtomicInteger();
            List<Thread> threads = new ArrayList<>();
            for (int i = 0; i < 16; i++) {
                LockClient client = clients.get(i % 4);
                threads.add(new Thread(() -> {
                    for (int k = 0; k < 12; k++) {
                        try (Lease lease = client.lock("contended").acquire()) {
                            acquired.incrementAndGet();
                        } catch (InterruptedException e) {
                            throw new AssertionError(e);
                        }
                    }
                }));
            }
            threads.forEach(Thread::start);
            for (Thread thread : threads) {
                thread.join();
            }
            assertThat(acquired).hasValue(192);
            assertThat(max("evalsha")).isLessThan(192 * 10);
        } finally {
            clients.forEach(LockClient::close);
        }
    }

    /** A client has one connection to each server, and two threads besides the engine's. */
    @Test
    void connectionsAndThreads() throws Exception {
        Set<Thread> before = Thread.getAllStackTraces().keySet();
        List<Integer> connections = five.servers.stream().map(CostTest::clients).toList();
        LockClient client = LockClient.connect(five.direct(), Map.of("lease", "4m", "call-timeout", "1m"));
        try {
            for (int i = 0; i < 200; i++) {
                assertThat(client.lock("threads-" + i).acquire().isHeld()).isTrue();
            }
            for (int i = 0; i < 5; i++) {
                assertThat(clients(five.servers.get(i)) - connections.get(i)).isEqualTo(1);
            }
            Set<String> started = new TreeSet<>(Thread.getAllStackTraces().keySet().stream()
                    .filter(t -> !before.contains(t))
                    .map(Thread::getName)
                    .filter(name -> !name.startsWith("process reaper") && !name.equals("tcp-proxy"))
                    .toList());
            assertThat(started).as(started.toString()).hasSizeLessThanOrEqualTo(20);
            assertThat(started.stream()
                            .filter(n -> n.startsWith("mortise-redlock"))
                            .collect(Collectors.toList()))
                    .hasSize(2);
        } finally {
            client.close();
        }
        await().untilAsserted(() -> {
            for (int i = 0; i < 5; i++) {
                assertThat(clients(five.servers.get(i))).isEqualTo(connections.get(i));
            }
            assertThat(Thread.getAllStackTraces().keySet().stream()
                            .filter(t -> !before.contains(t) && t.getName().startsWith("mortise-redlock"))
                            .toList())
                    .isEmpty();
        });
    }

    private static int clients(RedisServer server) {
        return Integer.parseInt(server.info("clients").get("connected_clients"));
    }

    /**
     * An idle client with one lease sends one request per server every third of the lease. The state check is much
     * rarer here.
     */
    @Test
    @Thorough("request counts over several leases")
    void idleClientOnlyRenews() throws Exception {
        try (LockClient client = LockClient.connect(five.direct(), Map.of("lease", "9s"))) {
            Lease lease = client.lock("idle").acquire();
            settle();
            five.resetCalls();
            long start = System.nanoTime();
            await().atMost(Duration.ofSeconds(30)).until(() -> max("evalsha") >= 3);
            long thirds = Duration.ofNanos(System.nanoTime() - start).toMillis() / 3000;
            assertThat(max("evalsha")).isLessThanOrEqualTo(thirds + 2);
            assertThat(lease.isHeld()).isTrue();
            lease.release();
        }
    }
}
