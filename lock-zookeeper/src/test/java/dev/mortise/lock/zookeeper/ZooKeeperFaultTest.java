package dev.mortise.lock.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.RealTime;
import dev.mortise.lock.Slow;
import dev.mortise.lock.zookeeper.Taker.Answer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.zookeeper.ZooKeeper;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * Tests server and network faults on three server processes, while clients acquire, renew and release continuously. In
 * every history, holds do not overlap by the holders' own deadlines, tokens are unique and in holding order, a minority
 * grants nothing, and all clients are served again after the fault.
 */
@RealTime
class ZooKeeperFaultTest {
    private static final Duration LEASE = Duration.ofSeconds(1);

    /** Outlasts an election, even one that fails at first, and {@link #BACK}. */
    private static final Duration LONG_LEASE = Duration.ofSeconds(25);

    /** The time within which all clients are served again after a repair: an election, and new sessions. */
    private static final Duration BACK = Duration.ofSeconds(20);

    private static final int TICK = 100;

    /** The ticks without contact after which a follower leaves its leader. This outlasts the shortest sessions here. */
    private static final int SYNC_LIMIT = 20;

    /**
     * A member can win an election that the others have already left. It then has no followers, and waits this many
     * ticks before it starts a new election. This is ZooKeeper's own behaviour, in about one of eight elections here.
     */
    private static final int INIT_LIMIT = 30;

    private static final List<String> NAMES = List.of("a", "b");

    private static ZooKeeperCluster three;

    private final Holds holds = new Holds();
    private final List<Taker> takers = new ArrayList<>();

    @BeforeAll
    static void open() {
        three = new ZooKeeperCluster(
                3,
                "tickTime=" + TICK,
                "initLimit=" + INIT_LIMIT,
                "syncLimit=" + SYNC_LIMIT,
                "minSessionTimeout=" + 2 * TICK,
                "maxSessionTimeout=60000");
    }

    @AfterAll
    static void close() {
        three.close();
    }

    @BeforeEach
    void start() {
        three.leader();
    }

    /**
     * After each test, all clients must be served, the history must break no rule, and no claim may remain in the
     * store.
     */
    @AfterEach
    void heal() throws Exception {
        try {
            long healed = System.nanoTime();
            takers.forEach(Taker::heal);
            awaitAllServed(healed);
            for (Taker taker : takers) {
                taker.rest();
            }
            holds.judge(false);
            assertThat(holds.size()).as("grants in all").isGreaterThan(2 * takers.size());
            nothingIsLeft();
        } finally {
            takers.forEach(Taker::close);
        }
    }

    private Taker idle() {
        Taker taker = new Taker(takers.size(), holds, three.ports(), Map.of());
        takers.add(taker);
        return taker;
    }

    private void load(int count) {
        for (int i = 0; i < count; i++) {
            idle().work(NAMES, LEASE);
        }
        awaitAllServed(System.nanoTime());
    }

    /**
     * Waits until every working client, except {@code without}, was granted an acquire that started after
     * {@code since}.
     */
    private void awaitAllServed(long since, Taker... without) {
        List<Taker> all = new ArrayList<>(takers);
        all.removeIf(taker -> !taker.works());
        all.removeAll(List.of(without));
        await().atMost(BACK)
                .pollInterval(Duration.ofMillis(10))
                .until(() -> all.stream().allMatch(taker -> taker.grantedSince(since)));
    }

    /** Waits until all abandoned claims are gone, by an acknowledged release or by expiry. */
    private void nothingIsLeft() throws Exception {
        try (ZooKeeper inspector = Inspector.open(three.connectString())) {
            await().atMost(BACK).until(() -> Inspector.ofAll(inspector).isEmpty());
        }
    }

    private static void during(Duration time) throws InterruptedException {
        TimeUnit.NANOSECONDS.sleep(Math.max(0, time.toNanos()));
    }

    /**
     * Restarts each server in sequence, as a rolling upgrade does. A lease that outlasts an election is renewed
     * throughout, and is never lost.
     */
    @Test
    @Slow("rules 6.2 to 6.4 under LEADER_KILLED and MINORITY_KILLED")
    void serversAreRestartedInTurn() throws Exception {
        load(3);
        Taker patient = idle();
        Hold lasting = patient.sure("lasting", LONG_LEASE);
        Keeper keeper = new Keeper(patient, lasting);
        try {
            for (int i = 0; i < 3; i++) {
                three.server(i).stop();
                awaitAllServed(System.nanoTime());
                three.server(i).start();
                three.awaitMember(i);
            }
            awaitAllServed(System.nanoTime());
        } finally {
            keeper.stop();
        }
        assertThat(keeper.ended)
                .as("%s, told of its end %s ns before its deadline", lasting, keeper.early)
                .isFalse();
        assertThat(Taker.held(lasting))
                .as("a lease of " + LONG_LEASE + " through all of it")
                .isTrue();
        assertThat(patient.release(lasting)).isTrue();
    }

    /**
     * Clients that reach only the partitioned leader get no grant or renewal, and their locks pass to other clients.
     */
    @Test
    @Slow("rule 6.2 under LEADER_CUT_OFF")
    void theLeaderIsCutFromItsPeers() throws Exception {
        int server = three.leader();
        load(2);
        Taker lonely = idle();
        lonely.only(server);
        Taker lonelyWorker = idle();
        lonelyWorker.only(server);
        lonelyWorker.work(NAMES, LEASE);
        awaitAllServed(System.nanoTime());
        Hold held = lonely.sure("lonely", LEASE);
        Keeper keeper = new Keeper(lonely, held);
        Taker heir = idle();
        heir.refuse(server);
        // On a busy machine the lease may have ended before it was renewed.
        assertThat(heir.take("lonely", LEASE, Duration.ZERO).isPresent() && Taker.held(held))
                .isFalse();
        three.cutFromPeers(server);
        long cut = System.nanoTime();
        try {
            Hold next = heir.sure("lonely", LEASE);
            assertThat(next.token).isGreaterThan(held.token);
            awaitAllServed(cut, lonelyWorker);
            // Wait longer than a server can take to notice the partition.
            during(Duration.ofMillis((SYNC_LIMIT + 5) * TICK).minusNanos(System.nanoTime() - cut));
            assertThat(Taker.held(held)).isFalse();
            assertThat(lonelyWorker.grantedSince(cut))
                    .as("granted on the minority's side")
                    .isFalse();
            assertThat(keeper.renewed - cut)
                    .as("renewed on the minority's side")
                    .isNegative();
            holds.judge(false);
        } finally {
            three.healPeers();
            keeper.stop();
        }
        three.awaitMember(server);
        lonely.heal();
        lonelyWorker.heal();
    }

    /** Clients that lose the leader, or a majority, continue on another server. */
    @Test
    @Slow("availability; rule 6.2 under NETWORK_GONE")
    void aClientIsCutFromSomeServers() throws Exception {
        load(3);
        int leader = three.leader();
        takers.get(0).blackHole(leader);
        takers.get(1).blackHole((leader + 1) % 3);
        takers.get(1).blackHole((leader + 2) % 3);
        takers.get(2).refuse(leader);
        takers.get(2).refuse((leader + 1) % 3);
        awaitAllServed(System.nanoTime());
        awaitAllServed(System.nanoTime());
    }

    /** The client's hold ends before the next holder's begins, and a later renewal reports the loss. */
    @Test
    @Slow("rules 6.2 and 6.8 under NETWORK_GONE")
    void aClientIsCutFromAll() throws Exception {
        load(2);
        Taker cutOff = idle();
        Hold held = cutOff.sure("lonely", LEASE);
        Keeper keeper = new Keeper(cutOff, held);
        Taker heir = idle();
        for (int i = 0; i < 3; i++) {
            cutOff.blackHole(i);
        }
        long cut = System.nanoTime();
        Hold next = heir.sure("lonely", LEASE);
        assertThat(Taker.held(held)).isFalse();
        assertThat(next.token).isGreaterThan(held.token);
        awaitAllServed(cut);
        assertThat(heir.release(next)).isTrue();
        keeper.stop();
        cutOff.heal();
        await().atMost(BACK).until(() -> cutOff.renew(List.of(held)).contains(Answer.ENDED));
        await().atMost(BACK).until(() -> cutOff.undo(held.claim));
        Hold again = cutOff.sure("lonely", LEASE);
        assertThat(again.token).isGreaterThan(next.token);
        assertThat(cutOff.release(again)).isTrue();
    }

    /** Renews one hold every third of its lease, and sooner after an unknown result, as the engine does. */
    private static final class Keeper {
        volatile boolean ended;
        /** How many nanoseconds before the deadline the end was reported; zero or less if the lease had run out. */
        volatile long early;
        /** The start time of the last successful renewal. */
        volatile long renewed = System.nanoTime();

        private final Thread thread;
        private volatile boolean stop;

        Keeper(Taker taker, Hold hold) {
            thread = new Thread(() -> {
                while (!stop && Taker.held(hold)) {
                    long asked = System.nanoTime();
                    long deadline = hold.until;
                    Answer answer = taker.renew(hold);
                    if (answer == Answer.LIVE) {
                        renewed = asked;
                    } else if (answer == Answer.ENDED) {
                        early = deadline - System.nanoTime();
                        ended = true;
                        return;
                    }
                    try {
                        TimeUnit.NANOSECONDS.sleep(
                                answer == Answer.LIVE ? hold.claim.lease().toNanos() / 3 : 20_000_000);
                    } catch (InterruptedException e) {
                        return;
                    }
                }
            });
            thread.setDaemon(true);
            thread.start();
        }

        void stop() throws InterruptedException {
            stop = true;
            thread.join();
        }
    }
}
