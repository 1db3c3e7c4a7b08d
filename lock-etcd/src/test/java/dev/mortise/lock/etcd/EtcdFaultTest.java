package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.InCi;
import dev.mortise.lock.Load;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Stopwatch;
import dev.mortise.lock.TestLevel;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * Tests faults of single members of a three-member cluster, and of one client's connections, under load. The kit covers
 * faults of the whole store. In every test, no holder relies on a lock that was granted to another, tokens are unique
 * and in holding order, and calls end in time. Leases do not end early, except after a leader's pause. {@link #SERVICE}
 * bounds the time to recover.
 */
@Thorough
class EtcdFaultTest {
    private static final Duration LEASE = Duration.ofSeconds(2);

    /** A quarter of it must cover a commit on a disk that other test clusters share, or every request is resent. */
    private static final Duration CALL_TIMEOUT = LEASE.dividedBy(2);

    private static final List<String> NAMES = List.of("fault/1", "fault/2", "fault/3", "fault/4");

    /**
     * The time within which every client gets locks again, after a repair or a fault that leaves a majority. It covers
     * the election, abandoned leases that the new leader resets to their full length, and a busy machine.
     */
    private static final Duration SERVICE = LEASE.multipliedBy(2).plusSeconds(14);

    /** The longest uncontested election with the settings of {@link EtcdServer}. */
    private static final Duration ELECTION = Duration.ofSeconds(1);

    /** Whether to run more rounds of each test. */
    private static final boolean THOROUGH = TestLevel.THOROUGH.isIncluded();

    private static EtcdCluster cluster;

    private final Holds holds = new Holds();
    private final List<ClientProxies> proxies = new ArrayList<>();
    private final List<LockBackend> clients = new ArrayList<>();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private Load load;

    private boolean leasesMayEndEarly;

    @BeforeAll
    static void start() {
        cluster = new EtcdCluster(3);
    }

    @AfterAll
    static void stop() {
        cluster.close();
    }

    @BeforeEach
    void connect() {
        cluster.leader();
        for (int i = 0; i < 3; i++) {
            client(new ClientProxies(cluster.members()));
        }
    }

    private void client(ClientProxies own) {
        proxies.add(own);
        clients.add(own.connect(CALL_TIMEOUT));
    }

    /** Starts the load, on clients that can be disconnected individually. */
    private void load() {
        load = new Load(holds, clients, NAMES, LEASE, CALL_TIMEOUT, leasesMayEndEarly);
        load.awaitService(SERVICE);
    }

    @AfterEach
    void checkHistory() {
        proxies.forEach(ClientProxies::mend);
        try {
            if (load != null) {
                load.close();
            }
            holds.judge(false);
            if (load != null && leasesMayEndEarly) {
                System.out.println("leases that an old leader ended early: " + load.early());
            }
        } finally {
            proxies.forEach(ClientProxies::close);
            threads.shutdownNow();
        }
    }

    /** A rolling upgrade restarts the members in this way. */
    @Test
    void rollingRestart() throws Exception {
        load();
        for (int round = 0; round < (THOROUGH ? 2 : 1); round++) {
            for (EtcdServer member : cluster.members()) {
                ProcessHandle.of(member.pid()).ifPresent(ProcessHandle::destroy);
                await().atMost(Duration.ofSeconds(30)).until(() -> !member.isAlive());
                member.start();
            }
        }
        load.awaitService(SERVICE);
    }

    /** A resumed leader can revoke leases that its successor has renewed. */
    @Test
    void theLeaderIsFrozenForLongerThanAnElection() throws Exception {
        leasesMayEndEarly = true;
        load();
        EtcdServer leader = cluster.member(cluster.leader());
        leader.freeze();
        try {
            load.awaitService(SERVICE);
        } finally {
            leader.resume();
        }
        load.awaitService(SERVICE);
    }

    /**
     * A frozen leader does not know its successor, and on resuming responds to the requests in its socket. Before
     * 3.4.31 and 3.5.13, etcd then reports a full renewal that the new leader never sees. The holder must not rely on
     * more time than the new leader gives its lease.
     */
    @Test
    @InCi("a renewal that only a former leader confirms")
    void deposedLeaderCannotRenew() throws Exception {
        // The lease must outlast the test. Its drift allowance of 1% must stay far below the freeze, or hide the fault.
        Duration lease = Duration.ofMinutes(2);
        Duration frozen = Duration.ofSeconds(6);
        int leader = cluster.leader();
        // These clients know only the leader, and each has its own connection.
        ClientProxies only = new ClientProxies(List.of(cluster.member(leader)));
        proxies.add(only);
        List<LockBackend> leaderClients = new ArrayList<>();
        List<Hold> held = new ArrayList<>();
        for (int i = 0; i < 6; i++) {
            LockBackend client = only.connect(Duration.ofSeconds(5));
            leaderClients.add(client);
            held.add(holds.sure(client, "fault/stale-" + i, lease));
        }
        List<Future<?>> renewals = new ArrayList<>();
        EtcdServer next;
        cluster.member(leader).freeze();
        try {
            next = cluster.leaderBesides(leader);
            TimeUnit.NANOSECONDS.sleep(frozen.toNanos());
            // The old leader must not learn of its successor before it responds.
            cluster.cutOff(leader);
            for (int i = 0; i < 6; i++) {
                LockBackend client = leaderClients.get(i);
                Hold hold = held.get(i);
                renewals.add(threads.submit(() -> holds.renew(client, hold)));
            }
            // Give the renewals time to reach the old leader's socket.
            TimeUnit.MILLISECONDS.sleep(300);
        } finally {
            cluster.member(leader).resume();
            TimeUnit.MILLISECONDS.sleep(150);
            cluster.mend(leader);
        }
        for (int i = 0; i < 6; i++) {
            try {
                renewals.get(i).get(20, TimeUnit.SECONDS);
            } catch (ExecutionException e) {
                assertThat(e.getCause()).isInstanceOf(LockStoreException.class);
            }
            Hold hold = held.get(i);
            String key = StoredLayout.of(StoredLayout.PREFIX, hold.claim.name()).of(hold.claim.owner());
            long left = TimeUnit.SECONDS.toNanos(1 + left(next, key));
            assertThat(hold.until - System.nanoTime())
                    .as("what the holder counts on")
                    .isLessThan(left);
        }
    }

    /** Returns the remaining seconds of a key's lease, as this member reports them. */
    private static long left(EtcdServer member, String key) {
        String found = member.ctl("get", key, "-w", "fields");
        assertThat(field(found, "Count")).as("the holder's key").isEqualTo("1");
        String lease = field(found, "Lease");
        String told = member.ctl("lease", "timetolive", Long.toHexString(Long.parseLong(lease)), "-w", "fields");
        return Long.parseLong(field(told, "TTL"));
    }

    private static String field(String fields, String name) {
        return fields.lines()
                .filter(line -> line.startsWith("\"" + name + "\""))
                .map(line -> line.substring(line.indexOf(':') + 1).trim())
                .findFirst()
                .orElseThrow(() -> new AssertionError("no " + name + " in " + fields));
    }

    @Test
    void leaderChangesRepeatedly() throws Exception {
        load();
        for (int i = 0; i < (THOROUGH ? 10 : 5); i++) {
            int leader = cluster.leader();
            String status = cluster.member((leader + 1) % 3).ctl("endpoint", "status", "-w", "fields");
            String id = field(status, "MemberID");
            try {
                cluster.member(leader).ctl("move-leader", Long.toHexString(Long.parseUnsignedLong(id)));
            } catch (AssertionError e) {
                // The member is no longer the leader.
            }
            TimeUnit.MILLISECONDS.sleep(100);
        }
        load.awaitService(SERVICE);
    }

    /**
     * A member that is cut off from its peers grants nothing to clients that know only that member, even if it was the
     * leader.
     */
    @Test
    void aServerIsCutOffFromItsPeers() throws Exception {
        int leader = cluster.leader();
        int follower = (leader + 1) % 3;
        for (int cut : List.of(leader, follower)) {
            ClientProxies only = new ClientProxies(List.of(cluster.member(cut)));
            proxies.add(only);
            LockBackend isolated = only.connect(CALL_TIMEOUT);
            if (load == null) {
                load();
            }
            try (Load there = new Load(holds, List.of(isolated), NAMES, LEASE, CALL_TIMEOUT)) {
                there.awaitService(SERVICE);
                cluster.cutOff(cut);
                try {
                    // Wait for the requests in flight to finish.
                    TimeUnit.NANOSECONDS.sleep(CALL_TIMEOUT.plus(ELECTION).toNanos());
                    long before = there.grants(0);
                    load.awaitService(SERVICE);
                    assertThat(there.grants(0)).as("granted by the minority").isEqualTo(before);
                } finally {
                    cluster.mend(cut);
                }
                there.awaitService(SERVICE);
            }
            load.awaitService(SERVICE);
        }
    }

    @Test
    void aClientIsCutOffFromTheLeader() {
        load();
        int leader = cluster.leader();
        proxies.get(0).refuse(leader);
        load.awaitService(SERVICE);
        proxies.get(0).mend(leader);
        proxies.get(0).blackHole(leader);
        load.awaitService(SERVICE);
        proxies.get(0).mend(leader);
        load.awaitService(SERVICE);
    }

    /** A client needs to reach only one member. */
    @Test
    void aClientIsCutOffFromAMajority() {
        load();
        for (int left = 0; left < (THOROUGH ? 3 : 1); left++) {
            proxies.get(0).blackHole((left + 1) % 3);
            proxies.get(0).refuse((left + 2) % 3);
            load.awaitService(SERVICE);
            proxies.get(0).mend();
        }
        load.awaitService(SERVICE);
    }

    /** Without a majority, calls fail in time. A lock that was held before is still held afterwards. */
    @Test
    @Thorough("rules 6.2 and 6.4 under SERVER_KILLED; adds a member that survives without a majority")
    void aMajorityIsGoneAndComesBack() throws Exception {
        LockBackend client = clients.get(0);
        Hold hold = holds.sure(client, "fault/majority", Duration.ofSeconds(30));
        cluster.member(0).kill();
        cluster.member(1).kill();
        Stopwatch watch = Stopwatch.start();
        assertThat(org.assertj.core.api.Assertions.catchThrowableOfType(
                        LockStoreException.class,
                        () -> holds.take(client, Holds.claim("fault/other", LEASE), Duration.ZERO)))
                .isNotNull();
        watch.assertWithin(CALL_TIMEOUT);
        // Start both in parallel, because start() waits for a majority.
        Thread first = new Thread(cluster.member(0)::start);
        first.start();
        cluster.member(1).start();
        first.join();
        await().atMost(SERVICE).ignoreExceptions().until(() -> holds.renew(client, hold));
        assertThat(holds.release(client, hold)).isTrue();
    }
}
