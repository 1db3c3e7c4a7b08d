package dev.mortise.lock.etcd;

import dev.mortise.lock.ClockShim;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.TcpProxy;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Injects faults into one etcd server or a cluster, and into the clients' connections. */
class EtcdFaults implements Faults {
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
    private final List<TcpProxy> networks;
    private final List<DelayingProxy> delayingProxies;
    private final List<ClockShim.Clock> clocks;

    /**
     * Creates the faults for these servers.
     *
     * @param cluster null for a single server
     * @param networks the proxies between clients and servers, in the servers' order
     * @param delayingProxies the proxies that clients connect to, in front of {@code networks}
     * @param clocks the servers' clocks, in the same order; empty if they cannot be stepped
     */
    EtcdFaults(
            List<EtcdServer> servers,
            @Nullable EtcdCluster cluster,
            List<TcpProxy> networks,
            List<DelayingProxy> delayingProxies,
            List<ClockShim.Clock> clocks) {
        this.servers = List.copyOf(servers);
        this.cluster = cluster;
        this.networks = List.copyOf(networks);
        this.delayingProxies = List.copyOf(delayingProxies);
        this.clocks = List.copyOf(clocks);
    }

    @Override
    public void delayReplies(Duration by) {
        networks.forEach(each -> each.delayReplies(by));
    }

    /** Loses the response to a request that contains an owner, or only a lease id. */
    @Override
    public BooleanSupplier loseReply() {
        return TcpProxy.loseReplyTo(
                request -> request.contains("tck~")
                        || LEASE_REQUEST.matcher(request).find(),
                networks);
    }

    /** Holds all requests in the proxies, before the server sees them. */
    @Override
    public Optional<AutoCloseable> holdUp(String name) {
        networks.forEach(each -> each.requests(TcpProxy.Mode.HOLD));
        return Optional.of(() -> networks.forEach(each -> each.requests(TcpProxy.Mode.PASS)));
    }

    @Override
    public void heal() {
        delayReplies(Duration.ZERO);
        networks.forEach(each -> each.loseReplyTo(request -> false));
    }

    @Override
    public Collection<TcpProxy> clientProxies() {
        return networks;
    }

    @Override
    public int restartableMembers() {
        return cluster == null ? 0 : servers.size();
    }

    @Override
    public void restartMember(int member) {
        servers.get(member).stop();
        servers.get(member).launch();
        servers.forEach(EtcdServer::awaitHealth);
    }

    @Override
    public Set<Fault> possible() {
        Set<Fault> all = EnumSet.allOf(Fault.class);
        all.removeIf(fault -> impossible().containsKey(fault.event()));
        return all;
    }

    @Override
    public Map<StoreEvent, String> impossible() {
        Map<StoreEvent, String> all = new HashMap<>();
        if (cluster == null) {
            all.put(StoreEvent.FAILOVER, "a server that is alone has none that takes over");
            all.put(StoreEvent.MINORITY_LOSS, "a server that is alone has no minority to lose");
        }
        if (clocks.isEmpty()) {
            all.put(StoreEvent.STORE_CLOCK_STEP, "there is no C compiler (cc) for what steps the clock of a process");
        }
        return all;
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
            case CLOCK_FORWARD, CLOCK_BACK -> {
                int one = cluster == null ? 0 : cluster.leader();
                Duration hour = Duration.ofHours(1);
                clocks.get(one).set(fault == Fault.CLOCK_FORWARD ? hour : hour.negated());
                yield () -> clocks.get(one).set(Duration.ZERO);
            }
            case LEADER_KILLED, LEADER_CUT_OFF, LEADER_STOPPED, MINORITY_KILLED, MINORITY_CUT_OFF ->
                begin(fault, Objects.requireNonNull(cluster, "there is one server alone"));
            default -> TcpProxy.begin(fault, networks);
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
