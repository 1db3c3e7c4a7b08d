package dev.mortise.lock.bench;

import dev.mortise.lock.bench.Demand.Calls;
import dev.mortise.lock.bench.Demand.Served;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Level;
import java.util.logging.Logger;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Offers a store more {@link Demand} than it can serve, and checks what happens to the {@link Bystanders}. */
@Command(
        name = "overload",
        description = {
            "Limits a store's capacity, offers it 2 and 5 times that, and then half of it.",
            "The exit status is 1 if holds overlapped, a held lock was lost, or the store did not recover. Without --stall,"
                    + " a lost leader counts too."
        },
        sortOptions = false,
        mixinStandardHelpOptions = true)
final class Overload implements Callable<Integer> {
    private static final int CLIENTS = 4;
    private static final int THREADS = 128;
    private static final int RELAY_THREADS = 16;
    private static final Duration STALL = Duration.ofSeconds(10);
    private static final Duration POLL = Duration.ofMillis(100);
    private static final int MOST_POLLS = 300;
    private static final Duration ELECTION_TARGET = Duration.ofSeconds(15);
    private static final Duration RECOVERY_STEP = Duration.ofSeconds(3);
    private static final int MOST_RECOVERY_STEPS = 10;
    private static final Logger CLIENT_LOG = Logger.getLogger("dev.mortise.lock");

    enum Store {
        REDIS(Peer.MORTISE_REDIS, Peer.RLOCK, 2),
        REDLOCK(Peer.MORTISE_REDLOCK, Peer.RED_LOCK, 3),
        ETCD(Peer.MORTISE_ETCD, Peer.JETCD_LOCK, 5),
        ZOOKEEPER(Peer.MORTISE_ZOOKEEPER, Peer.CURATOR, 5),
        POSTGRES(Peer.MORTISE_ADVISORY_POSTGRES, Peer.SHEDLOCK_POSTGRES, 10),
        POSTGRES_TABLE(Peer.MORTISE_TABLE_POSTGRES, Peer.SHEDLOCK_POSTGRES, 10),
        MARIADB(Peer.MORTISE_ADVISORY_MARIADB, Peer.SHEDLOCK_MARIADB, 10),
        MARIADB_TABLE(Peer.MORTISE_TABLE_MARIADB, Peer.SHEDLOCK_MARIADB, 10),
        MYSQL(Peer.MORTISE_ADVISORY_MYSQL, Peer.SHEDLOCK_MYSQL, 20),
        MYSQL_TABLE(Peer.MORTISE_TABLE_MYSQL, Peer.SHEDLOCK_MYSQL, 20),
        MONGODB(Peer.MORTISE_MONGODB, Peer.SHEDLOCK_MONGODB, 50);

        private final Peer mortise;
        private final Peer peer;
        private final int quotaMillis;

        Store(Peer mortise, Peer peer, int quotaMillis) {
            this.mortise = mortise;
            this.peer = peer;
            this.quotaMillis = quotaMillis;
        }
    }

    @Parameters(paramLabel = "STORE", description = "${COMPLETION-CANDIDATES}.")
    private Store store = Store.REDIS;

    @Option(
            names = "--calls",
            paramLabel = "WORD",
            description = "${COMPLETION-CANDIDATES}. Default: ${DEFAULT-VALUE}.")
    private Calls calls = Calls.ASYNC;

    @Option(
            names = "--quota",
            paramLabel = "MS",
            description = "A server's CPU time in every 100 ms. Default: 2 to 50, by store.")
    private int quotaMillis;

    @Option(
            names = "--relay",
            paramLabel = "N",
            description = "Instead of the quota, a relay with one queue and a byte rate worth N locks/s.")
    private int relayLocks;

    @Option(
            names = "--stall",
            description =
                    "Instead of the excess demand, a stall of 10 s at 0.7 of the capacity, just before a renewal.")
    private boolean stall;

    @Option(
            names = "--seconds",
            paramLabel = "N",
            description = "The length of each level of demand. Default: ${DEFAULT-VALUE}.")
    private int seconds = 16;

    private final List<Bottleneck> bottlenecks = new CopyOnWriteArrayList<>();

    @Override
    public Integer call() throws Exception {
        if (seconds < 1 || relayLocks < 0 || quotaMillis < 0 || quotaMillis > 50) {
            System.err.println("bench: --seconds and --relay must be positive, and --quota from 1 to 50");
            return CommandLine.ExitCode.USAGE;
        }
        CLIENT_LOG.setLevel(Level.WARNING); // Each election logs its terms.
        Peer library = calls == Calls.PEER ? store.peer : store.mortise;
        Servers servers = library.tier.start(/* cluster= */ false);
        // Ctrl-C leaves no server or folder behind.
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            CLIENT_LOG.setLevel(Level.OFF);
            bottlenecks.forEach(Bottleneck::close);
            servers.stop().run();
        }));
        NarrowLink link = new NarrowLink(relayLocks > 0 ? servers.ports() : List.of());
        bottlenecks.add(link);
        List<Session> clients =
                connect(library, new Target(library.tier, relayLocks > 0 ? link.ports() : servers.ports(), false));
        System.out.println(library.title + " on " + servers.version() + ", calls: " + calls);
        try (Demand demand = new Demand(clients, calls)) {
            demand.saturate(relayLocks > 0 ? RELAY_THREADS : THREADS, part(4));
            long bytesBefore = link.bytesSent();
            int locks = demand.saturate(CLIENTS, part(16));
            double bytesPerLock = (double) (link.bytesSent() - bytesBefore) / Math.max(1, locks);
            try (Bystanders bystanders = new Bystanders(clients)) {
                if (relayLocks > 0) {
                    link.limitTo(relayLocks * bytesPerLock);
                } else {
                    limitCpu(library.tier, servers);
                }
                boolean recovered = overload(demand, bystanders);
                link.limitTo(Double.POSITIVE_INFINITY);
                bottlenecks.stream().filter(CpuQuota.class::isInstance).forEach(Bottleneck::close);
                return report(demand, bystanders) && recovered ? 0 : 1;
            }
        }
    }

    private static List<Session> connect(Peer library, Target target) throws Exception {
        List<Session> clients = new ArrayList<>();
        for (int i = 0; i < CLIENTS; i++) {
            Session client = library.opener.open(target);
            if (client instanceof Libraries.Renewable renewable) {
                renewable.renew();
            }
            clients.add(client);
        }
        return clients;
    }

    private void limitCpu(Tier tier, Servers servers) throws IOException {
        Duration quota = Duration.ofMillis(quotaMillis > 0 ? quotaMillis : store.quotaMillis);
        if (tier == Tier.REDLOCK) {
            for (long pid : servers.pids().get()) {
                bottlenecks.add(new CpuQuota(() -> List.of(pid), quota));
            }
        } else {
            bottlenecks.add(new CpuQuota(servers.pids(), quota));
        }
    }

    /** Returns whether the store recovered. */
    private boolean overload(Demand demand, Bystanders bystanders) throws InterruptedException, IOException {
        long start = System.nanoTime();
        int locks = demand.saturate(relayLocks > 0 ? RELAY_THREADS : THREADS, part(3));
        long capacity = locks * 1_000_000_000L / (System.nanoTime() - start);
        System.out.println("capacity: " + capacity + " locks/s");
        double calm = capacity * (stall ? 0.7 : 0.5);
        print("before", demand.offer(calm, part(8)), capacity);
        if (!stall) {
            print("at 2 times", demand.offer(2.0 * capacity, part(1)), capacity);
            bystanders.startCandidates();
            print("at 5 times", demand.offer(5.0 * capacity, part(1)), capacity);
            return recovers(demand, calm, capacity);
        }
        // The leases have the least time left just before a renewal. A peer does not tell when that is.
        for (int i = 0; calls != Calls.PEER && !bystanders.renewWithin(POLL.multipliedBy(4)); i++) {
            if (i == MOST_POLLS) {
                throw new IllegalStateException("no renewal became due; raise --quota");
            }
            demand.offer(calm, POLL);
        }
        long connections = acceptedConnections();
        bottlenecks.forEach(each -> each.stall(STALL));
        demand.offer(calm, STALL);
        bystanders.startCandidates();
        boolean recovered = recovers(demand, calm, capacity);
        System.out.println("logins since the stall began: " + (acceptedConnections() - connections));
        return recovered;
    }

    /** Those of the whole machine, because a stalled server cannot be asked, and PostgreSQL counts no cancel request. */
    private static long acceptedConnections() throws IOException {
        List<List<String>> tcp = Files.readAllLines(Path.of("/proc/net/snmp")).stream()
                .filter(line -> line.startsWith("Tcp:"))
                .map(line -> List.of(line.split(" ", -1)))
                .toList();
        return Long.parseLong(tcp.get(1).get(tcp.get(0).indexOf("PassiveOpens")));
    }

    private static boolean recovers(Demand demand, double calm, long capacity) throws InterruptedException {
        for (int step = 1; step <= MOST_RECOVERY_STEPS; step++) {
            Served served = demand.offer(calm, RECOVERY_STEP);
            print("after", served, capacity);
            if (served.perSecond() > 0.85 * calm && served.medianMillis() < 1000) {
                System.out.println("normal within " + step * RECOVERY_STEP.toSeconds() + " s");
                return true;
            }
        }
        System.out.println("NOT normal within " + MOST_RECOVERY_STEPS * RECOVERY_STEP.toSeconds() + " s");
        return false;
    }

    private Duration part(int divisor) {
        return Duration.ofSeconds(seconds).dividedBy(divisor);
    }

    private static void print(String phase, Served served, long capacity) {
        System.out.println(phase + ": " + served.perSecond() + " locks/s ("
                + 100 * served.perSecond() / Math.max(1, capacity) + " %), median " + served.medianMillis() + " ms");
    }

    /** Returns whether the bystanders are unharmed. */
    private boolean report(Demand demand, Bystanders bystanders) throws Exception {
        int lost = bystanders.countLostLocks();
        System.out.println("lost locks: " + lost + " of " + Bystanders.HELD);
        System.out.println("overlaps: " + bystanders.overlaps() + " in " + bystanders.turns() + " turns");
        if (calls != Calls.PEER) {
            System.out.println("lost leaders: " + bystanders.lostLeaders());
            System.out.println("elected within " + ELECTION_TARGET.toSeconds() + " s: "
                    + bystanders.electedWithin(ELECTION_TARGET) + " of " + Bystanders.CANDIDATES);
            System.out.println("told 'held' for a new name: " + demand.toldHeld());
        }
        // A leader steps down with a fifth of its lease left, so a stall may end its term.
        return lost == 0 && bystanders.overlaps() == 0 && (stall || bystanders.lostLeaders() == 0);
    }
}
