package dev.mortise.lock.etcd;

import dev.mortise.lock.ClockShim;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.TcpProxy;
import dev.mortise.lock.tck.testing.ClusterFaults;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Injects faults into one etcd server or a cluster, and into the clients' connections. */
class EtcdFaults extends ClusterFaults {
    /**
     * Shorter than the kit's call timeout for faults, so that a client has time to undo its request after the break.
     */
    private static final Duration BREAK = Duration.ofMillis(300);

    /** Longer than the kit's leases that are renewed through a fault. */
    private static final Duration STOPPED = Duration.ofSeconds(2);

    /** Matches a gRPC keep-alive or revocation: a flag byte, a four-byte length, and then field 1 as a varint. */
    private static final Pattern LEASE_REQUEST = Pattern.compile("\\x00{4}[\\x02-\\x0b]\\x08");

    private final List<EtcdServer> servers;
    private final @Nullable EtcdCluster cluster;
    private final List<DelayingProxy> delayingProxies;

    /**
     * Creates the faults for these servers.
     *
     * @param cluster null for a single server
     * @param delayingProxies the proxies that clients connect to, in front of {@code networks}
     */
    EtcdFaults(
            List<EtcdServer> servers,
            @Nullable EtcdCluster cluster,
            List<TcpProxy> networks,
            List<DelayingProxy> delayingProxies,
            List<ClockShim.Clock> clocks) {
        super(networks, clocks);
        this.servers = List.copyOf(servers);
        this.cluster = cluster;
        this.delayingProxies = List.copyOf(delayingProxies);
    }

    @Override
    protected int leader() {
        return Objects.requireNonNull(cluster).leader();
    }

    /** Loses the response to a request that contains an owner, or only a lease id. */
    @Override
    public BooleanSupplier loseReply() {
        return TcpProxy.loseReplyTo(
                request -> request.contains("tck~")
                        || LEASE_REQUEST.matcher(request).find(),
                networks);
    }

    @Override
    public void heal() {
        delayReplies(Duration.ZERO);
        networks.forEach(each -> each.loseReplyTo(request -> false));
    }

    @Override
    public void restartMember(int member) {
        servers.get(member).stop();
        servers.get(member).launch();
        servers.forEach(EtcdServer::awaitHealth);
    }

    @Override
    public AutoCloseable begin(Fault fault) throws Exception {
        return switch (fault) {
            case REQUESTS_LATE -> requestsAreLate();
            case SERVER_STOPPED -> {
                servers.forEach(EtcdServer::freeze);
                yield () -> {
                    servers.forEach(EtcdServer::resume);
                    servers.forEach(EtcdServer::awaitHealth);
                };
            }
            case SERVER_KILLED -> {
                servers.forEach(EtcdServer::kill);
                yield this::start;
            }
            case DATA_LOST -> {
                servers.forEach(EtcdServer::kill);
                servers.forEach(EtcdServer::loseData);
                yield this::start;
            }
            case DATA_OLD -> {
                Path old = servers.get(0).snapshot();
                // Leave time for grants that the snapshot does not contain.
                TimeUnit.MILLISECONDS.sleep(200);
                servers.forEach(EtcdServer::kill);
                servers.forEach(each -> each.restore(old));
                yield this::start;
            }
            case LEADER_KILLED, LEADER_CUT_OFF, LEADER_STOPPED, MINORITY_KILLED, MINORITY_CUT_OFF ->
                begin(fault, Objects.requireNonNull(cluster, "there is one server alone"));
            default -> super.begin(fault);
        };
    }

    /**
     * Delays requests. A client sends everything over one connection, so an undo could never overtake its request. The
     * connections are therefore closed on the clients' side after a moment, and the clients continue over new ones.
     */
    private AutoCloseable requestsAreLate() {
        delayingProxies.forEach(DelayingProxy::holdBack);
        Thread breaks = new Thread(
                () -> {
                    try {
                        TimeUnit.NANOSECONDS.sleep(BREAK.toNanos());
                    } catch (InterruptedException e) {
                        // The fault is ending early.
                    }
                    delayingProxies.forEach(DelayingProxy::disconnectClients);
                },
                "etcd-faults");
        breaks.start();
        return () -> {
            breaks.interrupt();
            breaks.join();
            delayingProxies.forEach(DelayingProxy::deliver);
        };
    }

    /** Starts a fault of one member, while the others keep running. */
    private AutoCloseable begin(Fault fault, EtcdCluster all) throws InterruptedException {
        int leader = all.leader();
        boolean minority = fault.event() == StoreEvent.MINORITY_LOSS;
        int lost = minority ? (leader + 1) % all.size() : leader;
        EtcdServer one = all.member(lost);
        switch (fault) {
            case LEADER_CUT_OFF, MINORITY_CUT_OFF -> all.cutOff(lost);
            case LEADER_STOPPED -> one.freeze();
            default -> one.kill();
        }
        all.leaderBesides(lost).awaitHealth();
        if (fault == Fault.LEADER_STOPPED) {
            // Outlast the leases that the new leader renews without the frozen one's knowledge.
            TimeUnit.NANOSECONDS.sleep(STOPPED.toNanos());
        }
        return () -> {
            switch (fault) {
                case LEADER_CUT_OFF, MINORITY_CUT_OFF -> all.mend(lost);
                case LEADER_STOPPED -> one.resume();
                default -> one.launch();
            }
            all.awaitHealth();
        };
    }

    private void start() {
        if (cluster == null) {
            servers.get(0).start();
        } else {
            cluster.startAll();
        }
    }
}
