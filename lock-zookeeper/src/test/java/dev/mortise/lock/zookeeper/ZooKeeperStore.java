package dev.mortise.lock.zookeeper;

import dev.mortise.lock.ClockShim;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.TcpProxy;
import dev.mortise.lock.zookeeper.internal.connection.Connector;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooKeeper;
import org.jspecify.annotations.Nullable;

/** The kit's store: one ZooKeeper server or an ensemble, with a fault-injecting proxy in front of each server. */
final class ZooKeeperStore implements Store {
    static final Duration CALL_TIMEOUT = Duration.ofSeconds(3);

    /** Short leases speed up the tests that wait for an expiry. */
    static final Map<String, String> OPTIONS = Map.of("shortest-lease", "300ms");

    /** The only server, or the first member. */
    final ZooKeeperServer server;

    final TcpProxy network;
    private final List<ZooKeeperServer> servers;
    private final List<TcpProxy> networks = new ArrayList<>();
    private final boolean isView;
    private final @Nullable ZooKeeperCluster cluster;
    private final Optional<ClockShim> shim;
    final ZooKeeperFaults faults;
    private @Nullable ZooKeeper administrator;

    /** Starts a standalone server that uses the machine's clock. */
    ZooKeeperStore(String... settings) {
        this(0, Optional.empty(), settings);
    }

    /** Starts an ensemble of three servers whose clocks can be stepped. */
    static ZooKeeperStore three(String... settings) {
        return new ZooKeeperStore(3, ClockShim.compiled(), settings);
    }

    /** Starts an ensemble, or a standalone server if {@code members} is 0. */
    private ZooKeeperStore(int members, Optional<ClockShim> shim, String... settings) {
        this.shim = shim;
        List<ClockShim.Clock> clocks = new ArrayList<>();
        List<Map<String, String>> environments = new ArrayList<>();
        for (int i = 0; i < Math.max(1, members); i++) {
            shim.ifPresent(each -> clocks.add(each.clock()));
            environments.add(shim.isPresent() ? clocks.get(i).environment() : Map.of());
        }
        isView = false;
        if (members == 0) {
            cluster = null;
            servers = List.of(new ZooKeeperServer(environments.get(0), settings));
        } else {
            cluster = new ZooKeeperCluster(environments, settings);
            servers = cluster.servers();
        }
        server = servers.get(0);
        network = connectNetworks();
        faults = new ZooKeeperFaults(servers, cluster, networks, clocks);
    }

    /** Creates a view of the same servers, behind its own proxies. */
    private ZooKeeperStore(ZooKeeperStore of) {
        shim = Optional.empty();
        cluster = of.cluster;
        servers = of.servers;
        server = of.server;
        isView = true;
        network = connectNetworks();
        faults = new ZooKeeperFaults(servers, cluster, networks, List.of());
    }

    private TcpProxy connectNetworks() {
        try {
            for (ZooKeeperServer each : servers) {
                networks.add(new TcpProxy(each.port()));
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return networks.get(0);
    }

    @Override
    public Optional<Store> apart() {
        return Optional.of(new ZooKeeperStore(this));
    }

    /** Returns a connected plain ZooKeeper client, which uses none of the code under test. */
    static ZooKeeper connectPlainly(String hosts) throws IOException {
        CountDownLatch connected = new CountDownLatch(1);
        ZooKeeper client = new ZooKeeper(hosts, 60_000, event -> {
            if (event.getState() == KeeperState.SyncConnected) {
                connected.countDown();
            }
        });
        try {
            if (!connected.await(60, TimeUnit.SECONDS)) {
                throw new AssertionError("no connection to " + hosts);
            }
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
        return client;
    }

    @Override
    public ZooKeeperBackend connect() {
        return connect(CALL_TIMEOUT);
    }

    /** Connects through the fault-injecting proxies. */
    @Override
    public ZooKeeperBackend connect(Duration callTimeout) {
        return connect(hosts(), callTimeout, OPTIONS);
    }

    /** Connects a client that removes containers only when it closes, so that a test can count its requests. */
    static ZooKeeperBackend connectKeepingContainers(Connector connector, Duration callTimeout, long lastNumber) {
        return ZooKeeperBackend.open(
                "counted",
                connector,
                "",
                Duration.ofMillis(500),
                BackendContext.of(System::nanoTime, callTimeout),
                lastNumber,
                Duration.ofDays(1));
    }

    String hosts() {
        return hosts(networks);
    }

    private static String hosts(List<TcpProxy> some) {
        return some.stream().map(each -> "127.0.0.1:" + each.port()).collect(Collectors.joining(","));
    }

    /** Returns a connect string without the current leader. */
    String followers() {
        List<TcpProxy> some = new ArrayList<>(networks);
        if (cluster != null) {
            some.remove(cluster.leader());
        }
        return hosts(some);
    }

    static ZooKeeperBackend connect(String hosts, Duration callTimeout, Map<String, String> options) {
        return (ZooKeeperBackend) new ZooKeeperProvider()
                .open(
                        StoreUri.parse("zookeeper://" + hosts, options),
                        BackendContext.of(System::nanoTime, callTimeout));
    }

    /** Returns a plain client that bypasses the proxies. */
    synchronized ZooKeeper administrator() {
        ZooKeeper known = administrator;
        if (known == null) {
            try {
                known = connectPlainly(
                        servers.stream().map(ZooKeeperServer::connectString).collect(Collectors.joining(",")));
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
            administrator = known;
        }
        return known;
    }

    @Override
    public void evict(String name) {
        try {
            evict(administrator(), name);
        } catch (KeeperException.ConnectionLossException | KeeperException.SessionExpiredException e) {
            // The servers were restarted. If they lost their data, they refuse a client that has seen a larger zxid.
            closeAdministrator();
            try {
                evict(administrator(), name);
            } catch (KeeperException again) {
                throw new AssertionError(again);
            }
        } catch (KeeperException e) {
            throw new AssertionError(e);
        }
    }

    /** Removes the first node in the queue. */
    private static void evict(ZooKeeper administrator, String name) throws KeeperException {
        String container = new StoredLayout("").container(name);
        try {
            // This server may lag behind the leader, and the sync makes the following read current.
            administrator.sync(container, (code, path, context) -> {}, null);
            List<String> queue = administrator.getChildren(container, false);
            String first = StoredLayout.first(queue);
            if (first != null) {
                administrator.delete(container + "/" + first, -1);
            }
        } catch (KeeperException.NoNodeException e) {
            // The lock has no holder.
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    @Override
    public Map<String, String> about() {
        Map<String, String> all = new LinkedHashMap<>();
        all.put("store", cluster == null ? "ZooKeeper, one server" : "ZooKeeper, three servers");
        all.put("version", server.version());
        all.put("tickTime", ZooKeeperServer.TICK + " ms");
        all.put("forceSync", "yes");
        all.putAll(OPTIONS);
        return all;
    }

    @Override
    public Optional<Faults> faults() {
        return Optional.of(faults);
    }

    @Override
    public Optional<String> uri() {
        return Optional.of("zookeeper://" + hosts());
    }

    @Override
    public Map<String, String> options() {
        return OPTIONS;
    }

    private synchronized void closeAdministrator() {
        ZooKeeper known = administrator;
        administrator = null;
        if (known != null) {
            try {
                known.close(1000);
            } catch (InterruptedException e) {
                throw new AssertionError(e);
            }
        }
    }

    @Override
    public void close() {
        closeAdministrator();
        networks.forEach(TcpProxy::close);
        if (isView) {
            return;
        }
        if (cluster == null) {
            server.close();
        } else {
            cluster.close();
        }
        shim.ifPresent(ClockShim::close);
    }
}
