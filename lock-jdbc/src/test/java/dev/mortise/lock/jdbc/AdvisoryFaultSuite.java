package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.TcpProxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Sessions end while their holders live, and holders die while their sessions live. A lock never has two holders, and
 * no waiter waits much longer than a dead holder's lease.
 */
abstract class AdvisoryFaultSuite {
    private static final Duration LEASE = Duration.ofSeconds(1);

    /** A lease that outlasts any test, however busy the machine is. */
    private static final Duration LONG = Duration.ofMinutes(1);

    /** The lease of a child process, long enough that a busy machine does not make it miss a renewal. */
    private static final Duration CHILD_LEASE = Duration.ofMillis(1800);

    /** How late the server may be in ending an idle session. */
    private static final Duration LAG = Duration.ofSeconds(1);

    /** The time that another client may need to notice a free lock and acquire it. */
    private static final Duration TAKE = Duration.ofSeconds(2);

    private final ExecutorService threads = Executors.newCachedThreadPool();

    @AutoClose
    private AdvisoryFixture fixture;

    abstract AdvisoryFixture fixture();

    @BeforeEach
    void open() {
        fixture = fixture();
    }

    @AfterEach
    void judge() {
        threads.shutdownNow();
        fixture.assertSafeHistory();
    }

    /** Faults that end a holder's session. The kit covers broken connections and paused servers. */
    enum Fault {
        TERMINATED {
            @Override
            void strike(AdvisoryFixture fixture) {
                fixture.terminate("holder");
            }
        },
        /** Kills the server process of the holder's session, or the whole server if it has only one process. */
        PROCESS_KILLED {
            @Override
            void strike(AdvisoryFixture fixture) {
                fixture.killProcess("holder");
            }
        },
        RESTARTED {
            @Override
            void strike(AdvisoryFixture fixture) {
                fixture.restart();
            }
        },
        SERVER_KILLED {
            @Override
            void strike(AdvisoryFixture fixture) {
                fixture.crash();
            }
        };

        abstract void strike(AdvisoryFixture fixture);
    }

    /**
     * The holder neither renews nor notices the loss of its session. The next client acquires soon after the lease
     * ends, and not before.
     */
    @ParameterizedTest
    @EnumSource(Fault.class)
    void theSessionIsLost(Fault fault) throws Exception {
        LockBackend holder = fixture.client("holder");
        LockBackend other = fixture.client("other");
        Hold first = fixture.holds.sure(holder, "n", LEASE);
        assertThat(fixture.sessions("holder", true)).hasSize(1);
        fault.strike(fixture);
        Stopwatch struck = Stopwatch.start();
        Claim claim = Holds.claim("n", LEASE);
        await().pollInterval(Duration.ofMillis(5))
                .until(() -> fixture.sessions("holder", true).isEmpty());
        Hold next = fixture.holds.sure(other, "n", LONG);
        // The wait depends on the former holder's lease, not on the far longer one that is requested.
        struck.assertWithin(LEASE.plus(TAKE));
        // The former holder can neither renew nor disturb the new one.
        assertThat(retrying(() -> fixture.holds.renew(holder, first))).isFalse();
        assertThat(retrying(() -> holder.release(first.claim))).isFalse();
        assertThat(fixture.holds.renew(other, next)).isTrue();
        assertThat(fixture.holds.release(other, next)).isTrue();
        assertThat(fixture.holds.take(holder, claim)).isPresent();
    }

    /** A ticket needs no session, and a mark is as durable as a token. */
    @ParameterizedTest
    @EnumSource(
            value = Fault.class,
            names = {"RESTARTED", "SERVER_KILLED"})
    void aTicketAndAMarkSurvive(Fault fault) {
        LockBackend holder = fixture.client("holder");
        Grant ticket = TestStore.granted(holder, Holds.claim("n", LONG));
        holder.detached(ticket);
        assertThat(holder.advance(Holds.claim("n", LONG), 0, 7)).isEmpty();

        fault.strike(fixture);

        LockBackend other = fixture.client("other");
        assertThat(other.advance(Holds.claim("n", LONG), 6, 7)).hasValue(7);
        assertThat(TestStore.acquire(other, Holds.claim("n", LONG))).isEmpty();
        assertThat(other.adopt(ticket, Holds.claim("n", LONG)).orElseThrow().token())
                .isGreaterThan(ticket.token());
    }

    /** Retries the call until it returns, which reconnects after a lost connection. */
    private static boolean retrying(java.util.concurrent.Callable<Boolean> call) {
        return await().atMost(Duration.ofSeconds(20))
                .ignoreExceptionsInstanceOf(LockStoreException.class)
                .until(() -> List.of(call.call()), each -> true)
                .get(0);
    }

    /** The session is lost while the holder renews. Every renewal that is confirmed must be valid. */
    @ParameterizedTest
    @EnumSource(Fault.class)
    void theSessionIsLostUnderRenewals(Fault fault) throws Exception {
        LockBackend holder = fixture.client("holder");
        LockBackend other = fixture.client("other");
        Hold first = fixture.holds.sure(holder, "n", LEASE);
        Future<?> renewing = threads.submit(() -> {
            while (System.nanoTime() - first.until < 0) {
                try {
                    fixture.holds.renew(holder, first);
                } catch (LockStoreException e) {
                    // The renewal's outcome is unknown.
                }
                TimeUnit.MILLISECONDS.sleep(LEASE.toMillis() / 10);
            }
            return null;
        });
        long renewedUntil = System.nanoTime() + LEASE.toNanos() / 2;
        await().pollInterval(Duration.ofMillis(5)).until(() -> System.nanoTime() - renewedUntil > 0);
        Hold[] next = new Hold[1];
        Future<?> taking = threads.submit(() -> next[0] = fixture.holds.sure(other, "n", LEASE));
        fault.strike(fixture);
        // If the claim survived on another session, its holder keeps it until the release below.
        long later = System.nanoTime() + LEASE.multipliedBy(2).toNanos();
        await().atMost(Duration.ofSeconds(20))
                .pollInterval(Duration.ofMillis(5))
                .until(() -> taking.isDone() || System.nanoTime() - later > 0);
        if (!taking.isDone()) {
            long end = first.until;
            boolean released;
            try {
                released = fixture.holds.release(holder, first);
            } catch (LockStoreException e) {
                // The failed release may have ended the claim.
                released = retrying(() -> holder.release(first.claim)) || e.mayHaveTakenEffect();
            }
            // On a slow machine the lease may already have expired.
            assertThat(released || System.nanoTime() - end >= 0).isTrue();
        }
        taking.get(20, TimeUnit.SECONDS);
        assertThat(next[0].token).isGreaterThan(first.token);
        renewing.get(20, TimeUnit.SECONDS);
    }

    /**
     * A confirmed renewal survives an immediate crash, which loses all asynchronous commits. Killing one process does
     * not change the server's start time, so that cannot reveal the crash.
     */
    @ParameterizedTest
    @EnumSource(
            value = Fault.class,
            names = {"PROCESS_KILLED", "SERVER_KILLED"})
    void theLastRenewalIsNotForgotten(Fault fault) throws Exception {
        LockBackend holder = fixture.client("holder");
        LockBackend other = fixture.client("other");
        for (int i = 0; i < TestStore.times(1, 2); i++) {
            Hold first = fixture.holds.sure(holder, "n" + i, LEASE);
            long renew = first.given + LEASE.toNanos() / 3;
            await().pollInterval(Duration.ofMillis(2)).until(() -> System.nanoTime() - renew > 0);
            assertThat(fixture.holds.renew(holder, first)).isTrue();
            fault.strike(fixture);
            Hold next = fixture.holds.sure(other, "n" + i, LEASE);
            assertThat(next.given - first.until).isNotNegative();
        }
    }

    /**
     * Of three holder processes, one is paused, one killed and one cut off. The server ends their sessions by its own
     * clock. The next acquire then succeeds, whether or not any client polled before.
     */
    @Test
    @Thorough("rule 3.1 with client processes, and 6.4 under NETWORK_GONE; adds that the server ends the sessions")
    void theHolderIsGone() throws Exception {
        TcpProxy cutOff = fixture.proxy();
        Map<String, ChildJvm> children = new HashMap<>();
        Map<String, List<String>> said = new HashMap<>();
        LockBackend other = fixture.client("other");
        LockBackend late = fixture.client("late");
        List<String> kinds = List.of("stopped", "killed", "cut");
        try {
            for (String kind : kinds) {
                int port = kind.equals("cut") ? cutOff.port() : fixture.port();
                children.put(
                        kind,
                        ChildJvm.start(
                                AdvisoryHolder.class,
                                fixture.url(port, kind),
                                String.join(
                                        ",",
                                        fixture.options(kind).entrySet().stream()
                                                .map(Object::toString)
                                                .toList()),
                                String.valueOf(CHILD_LEASE.toMillis()),
                                kind + "-watched",
                                kind + "-alone"));
            }
            for (String kind : kinds) {
                said.put(kind, new ArrayList<>());
                await().atMost(Duration.ofSeconds(60)).untilAsserted(() -> {
                    listen(children.get(kind), said.get(kind));
                    assertThat(said.get(kind)).anyMatch(line -> line.startsWith("GRANT " + kind + "-alone"));
                });
                assertThat(fixture.sessions(kind, true)).as("%s", said).hasSize(2);
            }
            Faults.signal("STOP", children.get("stopped").pid());
            cutOff.requests(TcpProxy.Mode.HOLD);
            cutOff.replies(TcpProxy.Mode.HOLD);
            children.get("killed").kill();
            Stopwatch gone = Stopwatch.start();
            Set<String> freed = new HashSet<>();
            Map<String, Hold> next = new HashMap<>();
            await().atMost(Duration.ofSeconds(30))
                    .pollInterval(Duration.ofMillis(5))
                    .until(() -> {
                        for (String kind : kinds) {
                            if (!freed.contains(kind)
                                    && fixture.sessions(kind, true).isEmpty()) {
                                gone.assertWithin(CHILD_LEASE.plus(LAG));
                                freed.add(kind);
                            }
                            if (!next.containsKey(kind)) {
                                fixture.holds
                                        .take(other, kind + "-watched", LONG)
                                        .ifPresent(hold -> {
                                            gone.assertWithin(CHILD_LEASE.plus(TAKE));
                                            next.put(kind, hold);
                                        });
                            }
                        }
                        return freed.size() == 3 && next.size() == 3;
                    });
            await().until(() -> gone.elapsed().compareTo(CHILD_LEASE.plus(TAKE)) > 0);
            for (String kind : kinds) {
                // The first attempt on this name, long after the fault, succeeds at once.
                assertThat(fixture.holds.take(late, kind + "-alone", CHILD_LEASE))
                        .isPresent();
            }
            // Each new grant must follow the last deadline that the child printed.
            for (String kind : kinds) {
                listen(children.get(kind), said.get(kind));
                for (String line : said.get(kind)) {
                    String[] words = line.split(" ", -1);
                    if (words.length == 4 && words[1].endsWith("-watched")) {
                        assertThat(next.get(kind).given - Long.parseLong(words[3]))
                                .as(line)
                                .isNotNegative();
                        assertThat(next.get(kind).token).isGreaterThan(Long.parseLong(words[2]));
                    }
                }
            }
            // The resumed holders have lost their locks, and cannot release the new holder's.
            long back = System.nanoTime();
            Faults.signal("CONT", children.get("stopped").pid());
            cutOff.heal();
            for (String kind : List.of("stopped", "cut")) {
                List<String> rest = children.get(kind).rest();
                assertThat(rest).contains("LOST " + kind + "-watched false", "LOST " + kind + "-alone false");
                // A renewal from just before the fault may be printed late, but its lease must be over.
                assertThat(rest)
                        .filteredOn(line -> line.startsWith("RENEW"))
                        .allSatisfy(line -> assertThat(back - Long.parseLong(line.split(" ", -1)[3]))
                                .isPositive());
                assertThat(fixture.holds.renew(other, next.get(kind))).isTrue();
            }
        } finally {
            children.values().forEach(ChildJvm::close);
        }
    }

    private static void listen(ChildJvm child, List<String> said) {
        for (String line = child.line(Duration.ofMillis(1)); line != null; line = child.line(Duration.ofMillis(1))) {
            said.add(line);
        }
    }

    /** Successive holders of one name fail, with varying leases and reused sessions. */
    @Test
    void chainsOfFailures() throws Exception {
        List<Future<?>> all = new ArrayList<>();
        List<TcpProxy> proxies = new ArrayList<>();
        List<LockBackend> clients = new ArrayList<>();
        for (int i = 0; i < 3; i++) {
            proxies.add(fixture.proxy());
            clients.add(fixture.client(proxies.get(i), "holder"));
        }
        long[] leases = Arrays.copyOf(new long[] {600, 1500, 300, 1000, 2000, 600, 2000}, TestStore.times(4, 7));
        for (int n = 0; n < 4; n++) {
            String name = "chain" + n;
            Random random = new Random(n);
            all.add(threads.submit(() -> {
                for (long millis : leases) {
                    Duration lease = Duration.ofMillis(millis);
                    int client = random.nextInt(3);
                    fixture.holds.sure(clients.get(client), name, lease);
                    switch (random.nextInt(3)) {
                        case 0 -> proxies.get(client).cut();
                        case 1 -> fixture.terminate("holder");
                        default -> {
                            // The lease expires without a renewal.
                        }
                    }
                }
                return null;
            }));
        }
        for (Future<?> each : all) {
            each.get(60, TimeUnit.SECONDS);
        }
    }

    /**
     * A waiter that is cut off in the server's queue receives the advisory lock. Another client still acquires in time.
     */
    @Test
    @Thorough("rule 6.4 under NETWORK_GONE; adds progress while a cut-off waiter has the key")
    void aWaiterIsCutOff() throws Exception {
        LockBackend holder = fixture.client("holder");
        TcpProxy proxy = fixture.proxy();
        LockBackend lost = fixture.open(proxy.port(), "lost", Duration.ofSeconds(3));
        LockBackend other = fixture.client("other");
        Hold first = fixture.holds.sure(holder, "n", LONG);
        // The server keeps the key for this lease, which the other client must not wait for.
        Claim claim = Holds.claim("n", LONG);
        Future<Attempt> waiting = threads.submit(() -> lost.acquire(claim, Duration.ofSeconds(4)));
        await().until(() -> !fixture.sessions("lost", false).isEmpty());
        proxy.requests(TcpProxy.Mode.HOLD);
        proxy.replies(TcpProxy.Mode.HOLD);
        assertThat(fixture.holds.release(holder, first)).isTrue();
        Stopwatch released = Stopwatch.start();
        Hold next = fixture.holds.sure(other, "n", LONG);
        released.assertWithin(TAKE);
        assertThat(next.token).isGreaterThan(first.token);
        try {
            Attempt attempt = waiting.get(20, TimeUnit.SECONDS);
            assertThat(attempt.grant()).isEmpty();
        } catch (java.util.concurrent.ExecutionException e) {
            assertThat(e.getCause()).isInstanceOf(LockStoreException.class);
        }
        proxy.heal();
        assertThat(retrying(() -> lost.release(claim))).isFalse();
    }

    /** Hand-offs through the server's queue happen at the release, not when the lease ends. */
    @Test
    void handOffs() throws Exception {
        LockBackend[] clients = {fixture.client("one"), fixture.client("two"), fixture.client("three")};
        // The lease and the patience both outlast the wait for the result.
        Duration longer = Duration.ofMinutes(10);
        List<Future<?>> all = new ArrayList<>();
        for (LockBackend client : clients) {
            all.add(threads.submit(() -> {
                for (int i = 0; i < TestStore.times(20, 60); i++) {
                    Optional<Hold> hold = Optional.empty();
                    while (hold.isEmpty()) {
                        // A wait may end before its patience does.
                        hold = fixture.holds.take(client, Holds.claim("n", longer), longer);
                    }
                    assertThat(fixture.holds.release(client, hold.get())).isTrue();
                }
                return null;
            }));
        }
        for (Future<?> each : all) {
            each.get(60, TimeUnit.SECONDS);
        }
    }
}
