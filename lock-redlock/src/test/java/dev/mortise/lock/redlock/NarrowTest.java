package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.RealTime;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.redlock.Node.Answer;
import dev.mortise.lock.redlock.Node.Kept;
import dev.mortise.lock.redlock.Node.Proposal;
import dev.mortise.lock.redlock.Node.Terms;
import dev.mortise.lock.redlock.RenewalBatch.State;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Claims that only a majority of five real servers was asked for, as long as a moment lasts; the test says when it ends. */
class NarrowTest {
    private static final long LEASE = 60_000;
    private static final Terms TERMS = new Terms(60_000, 600_000);

    private static Deployment five;
    private static int names;

    private final String name = "narrow-" + names++;
    private final Client client = new Client(false);

    @BeforeAll
    static void open() {
        five = new Deployment(5).option("attempt", "1m").option("longest-lease", "10m");
        five.initialise();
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

    @AfterEach
    void heal() {
        five.servers.forEach(s -> s.signal("CONT"));
        five.proxies.forEach(p -> {
            p.heal();
            p.refuse(false);
        });
        client.close();
    }

    /** A client for which a moment lasts until the test ends it. */
    private static final class Client implements AutoCloseable {
        private final Connections connector = new Connections();
        private final Queue<Runnable> moments = new ConcurrentLinkedQueue<>();
        private final AtomicLong ahead = new AtomicLong();
        final List<Node> nodes = new ArrayList<>();
        final Protocol protocol;

        Client(boolean theOtherWayRound) {
            RedisNode.Twins twins = new RedisNode.Twins();
            long timeout = TimeUnit.SECONDS.toNanos(30);
            five.proxies.forEach(proxy -> nodes.add(
                    new RedisNode(connector.link("127.0.0.1", proxy.port(), null, null, null, 0, timeout), twins)));
            List<Node> listed = new ArrayList<>(nodes);
            if (theOtherWayRound) {
                Collections.reverse(listed);
            }
            Alarm alarm = connector.alarm();
            protocol = new Protocol(
                    listed,
                    TERMS,
                    true,
                    () -> System.nanoTime() + ahead.get(),
                    () -> System.currentTimeMillis() * 1000,
                    (nanos, work) -> {
                        if (nanos > Widening.MOMENT) {
                            return alarm.after(nanos, work);
                        }
                        moments.add(work);
                        return () -> moments.remove(work);
                    },
                    timeout,
                    line -> {});
            get(protocol.start());
        }

        /** Work that a response schedules meanwhile waits for the next moment. */
        void momentEnds() {
            ahead.addAndGet(Widening.MOMENT);
            for (Runnable work : List.copyOf(moments)) {
                if (moments.remove(work)) {
                    work.run();
                }
            }
        }

        Outcome acquire(String name, String owner) {
            return get(protocol.acquire(name, owner, LEASE, TimeUnit.SECONDS.toNanos(30))
                    .outcome());
        }

        long granted(String name, String owner) {
            Outcome outcome = acquire(name, owner);
            assertThat(outcome).isInstanceOf(Outcome.Granted.class);
            return ((Outcome.Granted) outcome).token();
        }

        State renew(String name, String owner, long token) {
            return get(protocol.renew(
                            List.of(new Kept(name, owner, token, LEASE)),
                            new long[] {System.nanoTime() + ahead.get() + TimeUnit.MINUTES.toNanos(1)}))
                    .states()
                    .get(0);
        }

        boolean release(String name, String owner) {
            return get(protocol.release(name, owner));
        }

        /** What was sent to the servers has been done. */
        void settle() {
            nodes.forEach(node -> get(node.memory("")));
        }

        @Override
        public void close() {
            protocol.close();
            connector.close();
        }
    }

    private static <T> T get(CompletableFuture<T> future) {
        try {
            return future.get(60, TimeUnit.SECONDS);
        } catch (ExecutionException e) {
            throw new AssertionError(e.getCause());
        } catch (Exception e) {
            throw new AssertionError(e);
        }
    }

    private static boolean has(int server, String name) {
        return five.servers.get(server).ask("EXISTS", Deployment.lockKey(name)).equals(1L);
    }

    private static List<Integer> holding(String name) {
        return Stream.of(0, 1, 2, 3, 4).filter(i -> has(i, name)).toList();
    }

    private static List<Long> scripts() {
        return five.servers.stream()
                .map(s -> s.calls().getOrDefault("evalsha", 0L))
                .toList();
    }

    /** Two calls to each of three servers, and none to the others; the same three for every client. */
    @Test
    void threeAreAsked() {
        client.granted(name, "a");
        List<Integer> three = holding(name);
        assertThat(three).hasSize(3);
        assertThat(client.release(name, "a")).isTrue();
        // What the test before sent over its own connections may be late.
        List<List<Long>> before = new ArrayList<>(List.of(List.of()));
        await().pollInterval(Duration.ofMillis(300)).until(() -> {
            before.add(scripts());
            return before.get(before.size() - 1).equals(before.get(before.size() - 2));
        });
        five.resetCalls();
        for (int i = 0; i < 100; i++) {
            client.granted(name, "b" + i);
            assertThat(client.release(name, "b" + i)).isTrue();
        }
        await().untilAsserted(() -> {
            for (int i = 0; i < 5; i++) {
                // The others are looked at ten times a second, for loss of memory; a release does not look at the time.
                long looks = five.servers.get(i).calls().getOrDefault("time", 0L);
                assertThat(scripts().get(i)).isEqualTo(three.contains(i) ? 200 : looks);
            }
        });
        client.settle();
        try (Client other = new Client(true)) {
            other.granted(name, "c");
            assertThat(holding(name)).isEqualTo(three);
            assertThat(client.acquire(name, "d")).isInstanceOf(Outcome.Held.class);
            client.settle();
            assertThat(holding(name)).as("a loser does not ask the others").isEqualTo(three);
            other.release(name, "c");
        }
    }

    static Stream<List<Integer>> anyTwo() {
        return FaultTest.anyTwo();
    }

    /** Any two die before the others were asked: the lease lives on. */
    @ParameterizedTest
    @MethodSource("anyTwo")
    void anyTwoDieAtOnce(List<Integer> two) {
        long token = client.granted(name, "a");
        assertThat(holding(name)).hasSize(3);
        two.forEach(i -> {
            five.proxies.get(i).refuse(true);
            five.proxies.get(i).cut();
        });
        client.momentEnds();
        assertThat(client.renew(name, "a", token)).isEqualTo(State.LIVE);
        assertThat(client.acquire(name, "b")).isInstanceOf(Outcome.Held.class);
        assertThat(client.release(name, "a")).isTrue();
        assertThat(client.granted(name, "c")).isGreaterThan(token);
    }

    /** Nobody waits for a frozen server for longer than a moment: not who acquires, and not who releases. */
    @Test
    void frozenServerCostsAMoment() {
        client.granted(name, "a");
        int frozen = holding(name).get(1);
        five.servers.get(frozen).signal("STOP");
        assertThat(client.release(name, "a")).isTrue();
        var second = client.protocol
                .acquire(name, "b", LEASE, TimeUnit.SECONDS.toNanos(30))
                .outcome();
        await().until(() -> {
            client.momentEnds();
            return second.isDone();
        });
        assertThat(get(second)).isInstanceOf(Outcome.Granted.class);
        assertThat(client.release(name, "b")).isTrue();
        // From then on all are asked at once.
        client.granted(name, "c");
        assertThat(client.release(name, "c")).isTrue();
    }

    /** The others are asked while the claim is released, in any order: nothing stays anywhere. */
    @Test
    @RealTime
    void releaseRacesWithTheLateProposal() throws Exception {
        for (int i = 0; i < 300; i++) {
            String owner = "r" + i;
            client.granted(name, owner);
            Thread late = new Thread(client::momentEnds);
            late.start();
            assertThat(client.release(name, owner)).isTrue();
            late.join();
            client.settle();
            assertThat(holding(name)).isEmpty();
        }
    }

    /** Who was never asked is asked before a renewal, and does not deny the claim. */
    @Test
    void renewalBeforeTheOthersWereAsked() {
        long token = client.granted(name, "a");
        five.servers.get(holding(name).get(0)).ask("DEL", Deployment.lockKey(name));
        assertThat(client.renew(name, "a", token)).isEqualTo(State.LIVE);
        client.settle();
        assertThat(holding(name)).hasSize(4);
    }

    /** The same for an acquire that is sent again: a second token would be a second claim. */
    @Test
    void acquiredAgainBeforeTheOthersWereAsked() {
        long token = client.granted(name, "a");
        five.servers.get(holding(name).get(0)).ask("DEL", Deployment.lockKey(name));
        assertThat(client.granted(name, "a")).isEqualTo(token);
        assertThat(client.release(name, "a")).isTrue();
        client.settle();
        assertThat(holding(name)).isEmpty();
    }

    /** A holder that stops before the moment is over, and wakes after its lease, does not ask for it any more. */
    @Test
    void holderSleepsThroughItsLease() {
        client.granted(name, "a");
        List<Integer> three = holding(name);
        client.ahead.addAndGet(TimeUnit.MILLISECONDS.toNanos(LEASE));
        client.momentEnds();
        client.settle();
        assertThat(holding(name)).isEqualTo(three);
    }

    /** Tokens of other names pass on the way to the others, which have never heard of this name. */
    @Test
    void othersAreFasterElsewhere() {
        long token = client.granted(name, "a");
        for (int i = 0; i < 10; i++) {
            assertThat(client.granted(name + "-" + i, "b" + i)).isGreaterThan(token);
        }
        client.momentEnds();
        client.settle();
        assertThat(holding(name)).hasSize(5);
    }

    /** Somebody else has one of the others, or had it, with a larger token: it refuses, and the grant stands. */
    @Test
    void lateProposalFindsALoser() {
        long token = client.granted(name, "a");
        List<Integer> others =
                Stream.of(0, 1, 2, 3, 4).filter(i -> !has(i, name)).toList();
        Proposal loser = new Proposal(name, "loser", token + 1, LEASE, false, 2 * TokenSource.AHEAD_MICROS, TERMS);
        for (int other : others) {
            assertThat(get(client.nodes.get(other).propose(loser)).answer()).isEqualTo(Answer.OK);
        }
        assertThat(get(client.nodes.get(others.get(0)).release(name, "loser", Long.MAX_VALUE)))
                .isTrue();
        client.momentEnds();
        client.settle();
        assertThat(holding(name)).hasSize(4);
        assertThat(client.renew(name, "a", token)).isEqualTo(State.LIVE);
        assertThat(client.release(name, "a")).isTrue();
        client.settle();
        assertThat(holding(name)).containsExactly(others.get(1));
        assertThat(client.granted(name, "c")).isGreaterThan(token + 1);
    }

    /** A server that nobody needs loses its memory: it is found out, and joins. */
    @Test
    void memoryIsLostWhereNobodyAsks() {
        client.granted(name, "a");
        List<Integer> three = holding(name);
        client.release(name, "a");
        int other = Stream.of(0, 1, 2, 3, 4)
                .filter(i -> !three.contains(i))
                .findFirst()
                .orElseThrow();
        five.servers.get(other).ask("FLUSHALL");
        client.ahead.addAndGet(Duration.ofSeconds(1).toNanos());
        client.granted(name, "b");
        client.release(name, "b");
        await().until(() -> Deployment.hasLossMark(five.servers.get(other)));
        assertThat(five.initialise()).hasSize(1);
    }
}
