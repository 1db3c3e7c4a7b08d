package dev.mortise.lock.redlock;

import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.redis.RedisFaults;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.redlock.internal.protocol.Node;
import dev.mortise.lock.redlock.internal.protocol.Protocol;
import dev.mortise.lock.redlock.internal.protocol.Quorum;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.TcpProxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;

/** The kit's store of five servers, with their faults. */
final class FiveServers implements Store, Faults {
    /**
     * The longest lease is as short as possible, because a server that has lost its state does not vote for that long.
     */
    private static final Duration LONGEST = Duration.ofSeconds(4);

    private static final Duration ATTEMPT = Duration.ofSeconds(1);

    private final RedisFaults faults = new RedisFaults();
    private final Deployment deployment = new Deployment(0)
            .option("attempt", ATTEMPT.toMillis() + "ms")
            .option("longest-lease", LONGEST.toSeconds() + "s");

    /** Wraps each node to add a deliberate bug; null for none. */
    private final UnaryOperator<Node> bug;

    FiveServers() {
        this(null);
    }

    /** Creates a store whose clients have a deliberate bug in how they handle the servers' responses. */
    FiveServers(UnaryOperator<Node> bug) {
        this.bug = bug;
        for (int i = 0; i < 5; i++) {
            deployment.add(faults.server(List.of("--appendonly", "yes", "--appendfsync", "always")));
        }
        deployment.initialise();
    }

    @Override
    public LockBackend connect() {
        return connect(Deployment.CALL_TIMEOUT);
    }

    @Override
    public LockBackend connect(Duration callTimeout) {
        return bug == null ? deployment.client(callTimeout) : connectWithBug(callTimeout);
    }

    /** The ports that clients connect to. */
    List<Integer> ports() {
        return deployment.proxies.stream().map(TcpProxy::port).toList();
    }

    private LockBackend connectWithBug(Duration callTimeout) {
        Connections connector = new Connections();
        RedisNode.Twins twins = new RedisNode.Twins();
        long timeout = callTimeout.toNanos() / 4;
        List<Node> nodes = deployment.proxies.stream()
                .map(each -> bug.apply(new RedisNode(
                        connector.connection("127.0.0.1", each.port(), null, null, null, 0, timeout), twins)))
                .toList();
        Protocol protocol = new Protocol(
                nodes,
                new Node.Terms(ATTEMPT.toMillis(), LONGEST.toMillis()),
                true,
                System::nanoTime,
                () -> System.currentTimeMillis() * 1000,
                connector.alarm(),
                timeout,
                line -> {});
        return deployment.opened(
                new RedlockBackend("mistaken", Set.of(), protocol, Deployment.context(callTimeout), connector::close));
    }

    /** A grant needs only a majority, so the eviction waits for the proposals that are still in flight. */
    @Override
    public void evict(String name) {
        long end = System.nanoTime() + 200 * Quorum.MILLI;
        while (deployment.isSomewhere(name) && !deployment.isEverywhere(name) && System.nanoTime() < end) {
            Thread.onSpinWait();
        }
        for (RedisServer server : deployment.servers) {
            server.ask("DEL", Deployment.lockKey(name));
        }
    }

    @Override
    public Map<String, String> about() {
        Map<String, String> about = faults.about("Redlock, five servers", deployment.servers.get(0));
        about.put("longest-lease", LONGEST.toSeconds() + "s");
        return about;
    }

    @Override
    public Optional<Faults> faults() {
        return Optional.of(this);
    }

    @Override
    public Optional<String> uri() {
        return bug == null ? Optional.of(deployment.text()) : Optional.empty();
    }

    @Override
    public Map<String, String> options() {
        return deployment.options();
    }

    @Override
    public void delayReplies(Duration by) {
        deployment.proxies.forEach(p -> p.delayReplies(by));
    }

    /** Makes each proxy reset the connection instead of delivering the next response. */
    @Override
    public BooleanSupplier loseReply() {
        List<BooleanSupplier> lost = deployment.proxies.stream()
                .map(each -> each.loseReplyTo(request -> true))
                .toList();
        return () -> lost.stream().anyMatch(BooleanSupplier::getAsBoolean);
    }

    /**
     * Pauses the scripts of all names at all five servers. Clocks keep running, and connections still open. The kit
     * ends the pause before a client times out, unless the machine is slow; requests that were already sent then still
     * run later.
     */
    @Override
    public Optional<AutoCloseable> holdUp(String name) {
        deployment.servers.forEach(s -> s.ask("CLIENT", "PAUSE", "60000", "WRITE"));
        return Optional.of(() -> deployment.servers.forEach(s -> s.ask("CLIENT", "UNPAUSE")));
    }

    @Override
    public Set<Fault> possible() {
        Set<Fault> all = EnumSet.copyOf(RedisFaults.with(TcpProxy.FAULTS));
        all.add(Fault.MINORITY_KILLED);
        return all;
    }

    @Override
    public AutoCloseable begin(Fault fault) throws Exception {
        List<RedisServer> all = deployment.servers;
        AutoCloseable end = switch (fault) {
            case CONNECTIONS_BROKEN, NETWORK_GONE, REPLIES_LOST, REQUESTS_LATE ->
                TcpProxy.begin(fault, deployment.proxies);
            case MINORITY_KILLED -> faults.begin(Fault.SERVER_KILLED, all.subList(0, 2));
            case DATA_OLD, CLOCK_FORWARD, CLOCK_BACK -> faults.begin(fault, all.subList(0, 3));
            default -> faults.begin(fault, all);
        };
        return () -> {
            end.close();
            awaitVotes();
        };
    }

    @Override
    public Collection<TcpProxy> clientProxies() {
        return deployment.proxies;
    }

    @Override
    public int restartableMembers() {
        return deployment.servers.size();
    }

    @Override
    public void restartMember(int member) {
        deployment.servers.get(member).restart();
        awaitVotes();
    }

    /**
     * Waits until every server votes again. A server that has lost its state is readmitted when a client uses it, and
     * votes one longest lease later.
     */
    private void awaitVotes() {
        // A connect can fail while the servers are being restored.
        LockBackend client = await().atMost(Duration.ofMinutes(1))
                .ignoreExceptionsInstanceOf(LockStoreException.class)
                .until(
                        () -> new RedlockProvider().open(deployment.uri(), Deployment.context(Deployment.CALL_TIMEOUT)),
                        any -> true);
        try (client) {
            List<RedisServer> out = new ArrayList<>(deployment.servers);
            await().atMost(Duration.ofMinutes(1))
                    .ignoreExceptionsInstanceOf(LockStoreException.class)
                    .until(() -> {
                        Claim claim = Claim.of("tck-votes", "votes", Duration.ofMillis(200));
                        boolean granted =
                                client.acquire(claim, Duration.ZERO).grant().isPresent();
                        out.removeIf(Deployment::votes);
                        return client.release(claim) && granted && out.isEmpty();
                    });
        }
    }

    @Override
    public void heal() {
        deployment.proxies.forEach(TcpProxy::heal);
    }

    @Override
    public void close() {
        deployment.close();
        faults.close();
    }
}
