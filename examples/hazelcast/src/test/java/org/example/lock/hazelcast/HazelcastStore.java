package org.example.lock.hazelcast;

import com.hazelcast.client.HazelcastClientOfflineException;
import com.hazelcast.core.HazelcastInstance;
import com.hazelcast.instance.BuildInfoProvider;
import com.hazelcast.map.IMap;
import com.hazelcast.spi.exception.TargetDisconnectedException;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.TcpProxy;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/** A cluster of three members in separate JVMs, behind proxies that inject network faults. */
class HazelcastStore implements Store {
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(3);
    private static final Duration RECOVERY = Duration.ofSeconds(120);

    /** The JVM options without which Hazelcast warns at start-up. */
    private static final List<String> OPENED = List.of(
            "--add-modules=java.se",
            "--add-exports=java.base/jdk.internal.ref=ALL-UNNAMED",
            "--add-opens=java.base/java.lang=ALL-UNNAMED",
            "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED",
            "--add-opens=java.management/sun.management=ALL-UNNAMED",
            "--add-opens=jdk.management/com.sun.management.internal=ALL-UNNAMED");

    private final List<Server> servers = new ArrayList<>();
    private final String map;
    private final HazelcastInstance admin;

    /** One member: its restartable process, and its proxies for members and for clients. */
    private static final class Server {
        final int memberPort = freePort();
        final int clientPort = freePort();
        final TcpProxy fromMembers = proxy(memberPort);
        final TcpProxy fromClients = proxy(clientPort);
        Process process;
        volatile int sees;

        private static int freePort() {
            try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
                return socket.getLocalPort();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        private static TcpProxy proxy(int port) {
            try {
                return new TcpProxy(port);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        void start(String all) throws IOException {
            List<String> command = new ArrayList<>();
            command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
            command.addAll(OPENED);
            command.addAll(List.of(
                    "-Xmx96m",
                    "-XX:+UseSerialGC",
                    "-XX:TieredStopAtLevel=1",
                    "-cp",
                    System.getProperty("java.class.path"),
                    Member.class.getName(),
                    "tck",
                    String.valueOf(memberPort),
                    "127.0.0.1:" + fromMembers.port(),
                    String.valueOf(clientPort),
                    "127.0.0.1:" + fromClients.port(),
                    all));
            process = new ProcessBuilder(command)
                    .redirectError(ProcessBuilder.Redirect.INHERIT)
                    .start();
            BufferedReader out =
                    new BufferedReader(new InputStreamReader(process.getInputStream(), StandardCharsets.UTF_8));
            Thread reader = new Thread(() -> out.lines().forEach(line -> sees = Integer.parseInt(line)), "member");
            reader.setDaemon(true);
            reader.start();
        }

        void kill() throws InterruptedException {
            process.destroyForcibly().waitFor();
            sees = 0;
        }

        void signal(String signal) {
            Faults.signal(signal, process.pid());
        }
    }

    HazelcastStore() throws Exception {
        this(3, HazelcastLocks.MAP);
    }

    /**
     * Starts a cluster.
     *
     * @param map the map whose responses the faults lose, and whose requests they block
     */
    HazelcastStore(int members, String map) throws Exception {
        this.map = map;
        for (int i = 0; i < members; i++) {
            servers.add(new Server());
        }
        try {
            for (Server server : servers) {
                server.start(members());
            }
            await(servers.size(), servers);
            admin = HazelcastProvider.connect(address(), BackendContext.of(System::nanoTime, Duration.ofSeconds(20)));
            awaitWrites();
        } catch (Exception e) {
            stop();
            throw e;
        }
    }

    /**
     * Waits until every partition confirms a write. The members see each other before their backups work again, and a
     * new member's first response of each kind can take seconds.
     */
    private void awaitWrites() throws InterruptedException {
        IMap<String, Row> rows = admin.getMap(HazelcastLocks.MAP);
        long end = System.nanoTime() + RECOVERY.toNanos();
        Set<Integer> confirmed = new HashSet<>();
        for (int i = 0; confirmed.size() < Member.PARTITIONS; i++) {
            String key = "probe-" + i;
            try {
                if (confirmed.add(admin.getPartitionService().getPartition(key).getPartitionId())) {
                    for (Step<?> step : List.of(new Step.Acquire(key, 1), new Step.Release(key))) {
                        rows.submitToKey(key, step).toCompletableFuture().get(CALL_TIMEOUT.toSeconds(), TimeUnit.SECONDS);
                    }
                }
            } catch (ExecutionException | TimeoutException | HazelcastClientOfflineException e) {
                if (System.nanoTime() - end > 0) {
                    throw new IllegalStateException("the cluster does not confirm writes after " + RECOVERY, e);
                }
                confirmed.clear();
                TimeUnit.MILLISECONDS.sleep(20);
            }
        }
    }

    private String members() {
        return servers.stream().map(s -> "127.0.0.1:" + s.fromMembers.port()).collect(Collectors.joining(","));
    }

    private static void await(int members, List<Server> servers) throws InterruptedException {
        long end = System.nanoTime() + RECOVERY.toNanos();
        while (servers.stream().anyMatch(s -> s.sees != members)) {
            if (System.nanoTime() - end > 0 || servers.stream().anyMatch(s -> !s.process.isAlive())) {
                throw new IllegalStateException("the members see "
                        + servers.stream().map(s -> s.sees).toList() + " instead of " + members + " members");
            }
            TimeUnit.MILLISECONDS.sleep(20);
        }
    }

    /** The URI for clients, which goes through the proxies. */
    final StoreUri address() {
        return StoreUri.parse(
                servers.stream()
                        .map(s -> "127.0.0.1:" + s.fromClients.port())
                        .collect(Collectors.joining(",", "hazelcast://", "/tck")),
                Map.of());
    }

    /**
     * Runs a repeatable action on the map, with a client that is not under test. The members advertise their proxies to
     * every client, so the injected faults break this one's connections too.
     */
    final void administer(Consumer<IMap<String, Row>> action) {
        long end = System.nanoTime() + RECOVERY.toNanos();
        while (true) {
            try {
                action.accept(admin.getMap(map));
                return;
            } catch (HazelcastClientOfflineException | TargetDisconnectedException e) {
                if (System.nanoTime() - end > 0 || Thread.currentThread().isInterrupted()) {
                    throw e;
                }
                LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
            }
        }
    }

    @Override
    public LockBackend connect() {
        return connect(CALL_TIMEOUT);
    }

    @Override
    public LockBackend connect(Duration callTimeout) {
        return new HazelcastProvider().open(address(), BackendContext.of(System::nanoTime, callTimeout));
    }

    @Override
    public void evict(String name) {
        administer(rows -> {
            Row row = rows.executeOnKey(name, new Step.Read());
            if (row != null) {
                // Retried on its own, because a second read could find the next holder.
                administer(same -> same.executeOnKey(name, new Step.Release(row.owner())));
            }
        });
    }

    @Override
    public Map<String, String> about() {
        Map<String, String> about = new LinkedHashMap<>();
        about.put("store", "Hazelcast, three members");
        about.put("version", BuildInfoProvider.getBuildInfo().getVersion());
        about.put("backup-count", "1");
        about.put("in-memory-format", "OBJECT");
        about.put("fail on indeterminate state", "true");
        return about;
    }

    @Override
    public Optional<String> uri() {
        return Optional.of(address().verbatim());
    }

    @Override
    public Optional<Faults> faults() {
        return Optional.of(new HazelcastFaults());
    }

    class HazelcastFaults implements Faults {
        private void eachFromClients(Consumer<TcpProxy> what) {
            servers.forEach(server -> what.accept(server.fromClients));
        }

        private void eachFromMembers(Consumer<TcpProxy> what) {
            servers.forEach(server -> what.accept(server.fromMembers));
        }

        @Override
        public void delayReplies(Duration by) {
            eachFromClients(network -> network.delayReplies(by));
        }

        /** The request may go to any member, so all proxies watch for it, and only one response is lost. */
        @Override
        public BooleanSupplier loseReply() {
            return TcpProxy.loseReplyTo(
                    request -> request.contains(map),
                    servers.stream().map(server -> server.fromClients).toList());
        }

        /** Locking the key makes a step wait on its member. */
        @Override
        public Optional<AutoCloseable> holdUp(String name) {
            administer(rows -> rows.lock(name));
            return Optional.of(() -> administer(rows -> rows.forceUnlock(name)));
        }

        @Override
        public void heal() {
            eachFromClients(TcpProxy::heal);
        }

        /** Two holders occur only if the members restart before the first holder's lease ends. */
        @Override
        public Set<StoreEvent> seldom() {
            return Set.of(StoreEvent.RESTART_WITHOUT_DATA);
        }

        @Override
        public Set<Fault> possible() {
            Set<Fault> possible = EnumSet.of(Fault.SERVER_STOPPED, Fault.LEADER_CUT_OFF, Fault.DATA_LOST);
            possible.addAll(TcpProxy.FAULTS);
            return possible;
        }

        @Override
        public AutoCloseable begin(Fault fault) throws Exception {
            if (TcpProxy.FAULTS.contains(fault)) {
                return TcpProxy.begin(
                        fault, servers.stream().map(server -> server.fromClients).toList());
            }
            return switch (fault) {
                case SERVER_STOPPED -> {
                    for (Server server : servers) {
                        server.signal("STOP");
                    }
                    yield () -> {
                        for (Server server : servers) {
                            server.signal("CONT");
                        }
                    };
                }
                case LEADER_CUT_OFF -> {
                    eachFromMembers(network -> {
                        network.refuse(true);
                        network.cut();
                    });
                    // Each member now forms its own cluster.
                    await(1, servers);
                    yield () -> {
                        eachFromMembers(TcpProxy::heal);
                        await(servers.size(), servers);
                        awaitWrites();
                    };
                }
                case DATA_LOST -> {
                    for (Server server : servers) {
                        server.kill();
                    }
                    yield () -> {
                        for (Server server : servers) {
                            server.start(members());
                        }
                        await(servers.size(), servers);
                        awaitWrites();
                    };
                }
                default -> throw new IllegalArgumentException(fault + " cannot be caused here");
            };
        }
    }

    private void stop() throws InterruptedException {
        for (Server server : servers) {
            if (server.process != null) {
                server.kill();
            }
            server.fromMembers.close();
            server.fromClients.close();
        }
    }

    @Override
    public void close() throws Exception {
        admin.shutdown();
        stop();
    }
}
