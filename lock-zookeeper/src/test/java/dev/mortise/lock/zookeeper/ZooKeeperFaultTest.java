package dev.mortise.lock.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.InCi;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.zookeeper.ProxiedClient.RenewalResult;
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
@Thorough
class ZooKeeperFaultTest {
    private static final Duration LEASE = Duration.ofSeconds(1);

    /** The time within which all clients are served again after a repair: an election, and new sessions. */
    private static final Duration RECOVERY = Duration.ofSeconds(20);

    private static final int TICK = 100;

    /** The ticks without contact after which a follower leaves its leader. This outlasts the shortest sessions here. */
    private static final int SYNC_LIMIT = 20;

    /**
     * A member can win an election that the others have already left. It then has no followers, and waits this many
     * ticks before it starts a new election.
     */
    private static final int INIT_LIMIT = 30;

    private static final List<String> NAMES = List.of("a", "b");

    private static ZooKeeperCluster three;

    private final Holds holds = new Holds();
    private final List<ProxiedClient> clients = new ArrayList<>();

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
            clients.forEach(ProxiedClient::heal);
            awaitAllServed(healed);
            for (ProxiedClient client : clients) {
                client.stopWorking();
            }
            holds.judge(false);
            assertThat(holds.size()).as("grants in all").isGreaterThan(2 * clients.size());
            nothingIsLeft();
        } finally {
            clients.forEach(ProxiedClient::close);
        }
    }

    private ProxiedClient idle() {
        ProxiedClient client = new ProxiedClient(clients.size(), holds, three.ports(), Map.of());
        clients.add(client);
        return client;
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
    private void awaitAllServed(long since, ProxiedClient... without) {
        List<ProxiedClient> all = new ArrayList<>(clients);
        all.removeIf(client -> !client.works());
        all.removeAll(List.of(without));
        await().atMost(RECOVERY)
                .pollInterval(Duration.ofMillis(10))
                .until(() -> all.stream().allMatch(client -> client.grantedSince(since)));
    }

    /** Waits until all abandoned claims are gone, by an acknowledged release or by expiry. */
    private void nothingIsLeft() throws Exception {
        try (ZooKeeper inspector = Inspector.open(three.connectString())) {
            await().atMost(RECOVERY).until(() -> Inspector.ofAll(inspector).isEmpty());
        }
    }

    private static void during(Duration time) throws InterruptedException {
        TimeUnit.NANOSECONDS.sleep(Math.max(0, time.toNanos()));
    }

    /**
     * Clients that reach only the partitioned leader get no grant or renewal, and their locks pass to other clients.
     */
    @Test
    @InCi("clients that reach only the partitioned leader")
    void theLeaderIsCutFromItsPeers() throws Exception {
        int server = three.leader();
        load(2);
        ProxiedClient isolated = idle();
        isolated.only(server);
        ProxiedClient isolatedWorker = idle();
        isolatedWorker.only(server);
        isolatedWorker.work(NAMES, LEASE);
        awaitAllServed(System.nanoTime());
        Hold held = isolated.acquireEventually("lonely", LEASE);
        Renewer renewer = new Renewer(isolated, held);
        ProxiedClient rival = idle();
        rival.refuse(server);
        // On a busy machine the lease may have ended before it was renewed.
        assertThat(rival.take("lonely", LEASE, Duration.ZERO).isPresent() && ProxiedClient.held(held))
                .isFalse();
        three.cutFromPeers(server);
        long cut = System.nanoTime();
        try {
            Hold next = rival.acquireEventually("lonely", LEASE);
            assertThat(next.token).isGreaterThan(held.token);
            awaitAllServed(cut, isolatedWorker);
            // Wait longer than a server can take to notice the partition.
            during(Duration.ofMillis((SYNC_LIMIT + 5) * TICK).minusNanos(System.nanoTime() - cut));
            assertThat(ProxiedClient.held(held)).isFalse();
            assertThat(isolatedWorker.grantedSince(cut))
                    .as("granted on the minority's side")
                    .isFalse();
            assertThat(renewer.renewed - cut)
                    .as("renewed on the minority's side")
                    .isNegative();
            holds.judge(false);
        } finally {
            three.healPeers();
            renewer.stop();
        }
        three.awaitMember(server);
        isolated.heal();
        isolatedWorker.heal();
    }

    /** Clients that lose the leader, or a majority, continue on another server. */
    @Test
    @Thorough("rule 6.2 under NETWORK_GONE; adds availability for clients that reach only some servers")
    void aClientIsCutFromSomeServers() throws Exception {
        load(3);
        int leader = three.leader();
        clients.get(0).blackHole(leader);
        clients.get(1).blackHole((leader + 1) % 3);
        clients.get(1).blackHole((leader + 2) % 3);
        clients.get(2).refuse(leader);
        clients.get(2).refuse((leader + 1) % 3);
        awaitAllServed(System.nanoTime());
        awaitAllServed(System.nanoTime());
    }

    /** Renews one hold every third of its lease, and sooner after an unknown result, as the engine does. */
    private static final class Renewer {
        /** The start time of the last successful renewal. */
        volatile long renewed = System.nanoTime();

        private final Thread thread;
        private volatile boolean stop;

        Renewer(ProxiedClient client, Hold hold) {
            thread = new Thread(() -> {
                while (!stop && ProxiedClient.held(hold)) {
                    long asked = System.nanoTime();
                    RenewalResult answer = client.renew(hold);
                    if (answer == RenewalResult.LIVE) {
                        renewed = asked;
                    } else if (answer == RenewalResult.ENDED) {
                        return;
                    }
                    try {
                        TimeUnit.NANOSECONDS.sleep(
                                answer == RenewalResult.LIVE
                                        ? hold.claim.lease().toNanos() / 3
                                        : 20_000_000);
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
