package dev.mortise.lock.zookeeper;

import dev.mortise.lock.ClockShim;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.TcpProxy;
import dev.mortise.lock.tck.testing.ClusterFaults;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Injects faults into one ZooKeeper server or an ensemble, and into the clients' connections. */
class ZooKeeperFaults extends ClusterFaults {
    /** Longer than the leader takes to expire the session of a lease that the kit renews through a fault. */
    private static final Duration NOTICED = Duration.ofSeconds(3);

    private static final Pattern SESSION = Pattern.compile("\\bto=(\\d+)");

    private final List<ZooKeeperServer> servers;
    private final @Nullable ZooKeeperCluster cluster;

    /** {@code cluster} is null for a single server. */
    ZooKeeperFaults(
            List<ZooKeeperServer> servers,
            @Nullable ZooKeeperCluster cluster,
            List<TcpProxy> networks,
            List<ClockShim.Clock> clocks) {
        super(networks, clocks);
        this.servers = List.copyOf(servers);
        this.cluster = cluster;
    }

    @Override
    protected int leader() {
        return Objects.requireNonNull(cluster).leader();
    }

    /**
     * Loses the response to one of the backend's requests. They contain the root's path, and the client's pings do not.
     */
    @Override
    public BooleanSupplier loseReply() {
        return TcpProxy.loseReplyTo(request -> request.contains(StoredLayout.ROOT), networks);
    }

    @Override
    public void heal() {
        networks.forEach(TcpProxy::heal);
    }

    /** A frame is its length in four bytes, and then a request id, which is -1 for a watch event. */
    @Override
    public Optional<Predicate<String>> notifications() {
        return Optional.of(chunk -> {
            ByteBuffer frame = StandardCharsets.ISO_8859_1.encode(chunk);
            return frame.limit() > 8 && frame.getInt(0) == frame.limit() - 4 && frame.getInt(4) == -1;
        });
    }

    @Override
    public void restartMember(int member) {
        servers.get(member).stop();
        servers.get(member).start();
        awaitService();
    }

    /** Returns a copy that offers only this fault to the kit. */
    Faults only(Fault fault) {
        return new ZooKeeperFaults(servers, cluster, networks, clocks) {
            @Override
            public Set<Fault> possible() {
                return Set.of(fault);
            }
        };
    }

    @Override
    public AutoCloseable begin(Fault fault) throws Exception {
        return switch (fault) {
            case SERVER_STOPPED -> {
                servers.forEach(each -> each.signal("STOP"));
                yield () -> {
                    servers.forEach(each -> each.signal("CONT"));
                    awaitService();
                };
            }
            case SERVER_KILLED -> {
                servers.forEach(ZooKeeperServer::kill);
                yield this::start;
            }
            case DATA_LOST -> {
                servers.forEach(ZooKeeperServer::kill);
                servers.forEach(ZooKeeperServer::loseData);
                yield this::start;
            }
            case DATA_OLD -> {
                // Freeze the servers, so that their files do not change during the copy.
                servers.forEach(each -> each.signal("STOP"));
                List<Path> old = servers.stream().map(ZooKeeperServer::copy).toList();
                servers.forEach(each -> each.signal("CONT"));
                // Leave time for grants that the copy does not contain.
                TimeUnit.MILLISECONDS.sleep(300);
                servers.forEach(ZooKeeperServer::kill);
                for (int i = 0; i < servers.size(); i++) {
                    servers.get(i).restore(old.get(i));
                }
                yield this::start;
            }
            case LEADER_KILLED, LEADER_CUT_OFF, LEADER_STOPPED, MINORITY_KILLED, MINORITY_CUT_OFF ->
                begin(fault, Objects.requireNonNull(cluster, "there is one server alone"));
            default -> super.begin(fault);
        };
    }

    /** Starts a fault of one member, while the others keep running. */
    private AutoCloseable begin(Fault fault, ZooKeeperCluster all) throws InterruptedException {
        int leader = all.leader();
        boolean minority = fault.event() == StoreEvent.MINORITY_LOSS;
        int lost = minority ? follower(all, leader) : leader;
        ZooKeeperServer one = all.server(lost);
        switch (fault) {
            case LEADER_CUT_OFF, MINORITY_CUT_OFF -> all.cutFromPeers(lost);
            case LEADER_STOPPED -> one.signal("STOP");
            default -> one.kill();
        }
        all.leaderBesides(lost);
        if (fault == Fault.MINORITY_CUT_OFF) {
            // Give the leader time to expire the sessions of this member's clients, which the member still serves.
            TimeUnit.NANOSECONDS.sleep(NOTICED.toNanos());
        }
        return () -> {
            switch (fault) {
                case LEADER_CUT_OFF, MINORITY_CUT_OFF -> all.healPeers();
                case LEADER_STOPPED -> one.signal("CONT");
                default -> one.start();
            }
            awaitService();
        };
    }

    /**
     * Picks the follower with the longest session that can expire during the fault, where a bug is most likely to show.
     */
    private static int follower(ZooKeeperCluster all, int leader) {
        int one = (leader + 1) % all.size();
        int other = (leader + 2) % all.size();
        return longest(all.server(one)) >= longest(all.server(other)) ? one : other;
    }

    /** Returns the server's longest session timeout below {@link #NOTICED}, in milliseconds, or 0. */
    private static long longest(ZooKeeperServer server) {
        return SESSION.matcher(server.ask("cons"))
                .results()
                .mapToLong(found -> Long.parseLong(found.group(1)))
                .filter(millis -> millis < NOTICED.toMillis())
                .max()
                .orElse(0);
    }

    /** Waits until the ensemble has a leader and all members serve clients. */
    private void awaitService() {
        ZooKeeperCluster all = cluster;
        if (all != null) {
            all.leader();
            for (int i = 0; i < all.size(); i++) {
                all.awaitMember(i);
            }
        }
    }

    private void start() {
        if (cluster == null) {
            servers.get(0).start();
        } else {
            cluster.startAll();
            awaitService();
        }
    }
}
