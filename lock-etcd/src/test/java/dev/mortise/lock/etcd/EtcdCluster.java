package dev.mortise.lock.etcd;

import dev.mortise.lock.Ports;
import dev.mortise.lock.tck.TcpProxy;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * A cluster of {@link EtcdServer}s, with a proxy between each pair of members so that they can be partitioned. Members
 * can be killed, frozen and restarted individually. Thread-safe, except for starting and stopping members.
 */
public final class EtcdCluster implements AutoCloseable {
    private final List<EtcdServer> members = new ArrayList<>();
    private final List<Gate> gates = new ArrayList<>();

    /** The proxies, indexed by the connecting member and then by the target. */
    private final TcpProxy[][] network;

    /**
     * Starts a cluster.
     *
     * @param size the number of members
     * @param settings the command-line arguments of every member; see {@link EtcdServer}
     */
    public EtcdCluster(int size, String... settings) {
        this(Collections.nCopies(size, Map.of()), settings);
    }

    /** Starts a cluster with one member for each map of environment variables. */
    EtcdCluster(List<Map<String, String>> environments, String... settings) {
        int size = environments.size();
        network = new TcpProxy[size][size];
        try {
            int[] ports = new int[size];
            for (int to = 0; to < size; to++) {
                ports[to] = Ports.free();
                for (int from = 0; from < size; from++) {
                    if (from != to) {
                        network[from][to] = new TcpProxy(ports[to]);
                    }
                }
                gates.add(new Gate(to));
            }
            String all = IntStream.range(0, size)
                    .mapToObj(i -> "m" + i + "=http://127.0.0.1:" + gates.get(i).port())
                    .collect(Collectors.joining(","));
            for (int i = 0; i < size; i++) {
                EtcdServer member = new EtcdServer("m" + i, List.of(settings), environments.get(i));
                member.join(all, ports[i], gates.get(i).port());
                members.add(member);
            }
            startAll();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Starts members that reach each other without proxies. The caller closes them. */
    public static List<EtcdServer> direct(int size, String... settings) {
        int[] ports = IntStream.range(0, size).map(i -> Ports.free()).toArray();
        String all = IntStream.range(0, size)
                .mapToObj(i -> "m" + i + "=http://127.0.0.1:" + ports[i])
                .collect(Collectors.joining(","));
        List<EtcdServer> members = new ArrayList<>();
        for (int i = 0; i < size; i++) {
            members.add(new EtcdServer("m" + i, List.of(settings), Map.of()));
            members.get(i).join(all, ports[i], ports[i]);
        }
        start(members);
        return members;
    }

    /**
     * Starts all stopped members in parallel, because each needs a majority to respond. Returns when all are healthy.
     */
    void startAll() {
        start(members);
    }

    private static void start(List<EtcdServer> members) {
        List<Thread> starts = members.stream()
                .filter(member -> !member.isAlive())
                .map(member -> new Thread(member::launch, "start"))
                .toList();
        starts.forEach(Thread::start);
        try {
            for (Thread start : starts) {
                start.join();
            }
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
        members.forEach(EtcdServer::awaitHealth);
    }

    public int size() {
        return members.size();
    }

    public EtcdServer member(int i) {
        return members.get(i);
    }

    public List<EtcdServer> members() {
        return List.copyOf(members);
    }

    /** Returns the members' addresses in URI form: {@code 127.0.0.1:1,127.0.0.1:2}. */
    public String hosts() {
        return members.stream().map(member -> "127.0.0.1:" + member.port()).collect(Collectors.joining(","));
    }

    /** Waits for a leader that has a majority, and returns its index. */
    public int leader() {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(60);
        while (System.nanoTime() < end) {
            for (int i = 0; i < members.size(); i++) {
                if (leads(i) && members.get(i).isHealthy()) {
                    return i;
                }
            }
            pause();
        }
        throw new AssertionError("no leader for a minute");
    }

    /** Waits for a leader other than the member {@code lost}, which is not queried because it may hang. */
    EtcdServer leaderBesides(int lost) {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(60);
        while (System.nanoTime() < end) {
            for (int i = 0; i < members.size(); i++) {
                if (i != lost && members.get(i).isAlive() && leads(i)) {
                    return members.get(i);
                }
            }
            pause();
        }
        throw new AssertionError("no other leader for a minute");
    }

    /** Whether the member reports itself as the leader; false if it is down or hangs. */
    private boolean leads(int member) {
        try {
            return members.get(member).isLeader();
        } catch (UncheckedIOException e) {
            return false;
        }
    }

    /** Waits until all running members are healthy. */
    public void awaitHealth() {
        members.stream().filter(EtcdServer::isAlive).forEach(EtcdServer::awaitHealth);
    }

    /** Delays the responses between members, which include their Raft streams. */
    void delayPeers(Duration by) {
        Stream.of(network).flatMap(Stream::of).filter(Objects::nonNull).forEach(proxy -> proxy.delayReplies(by));
    }

    /** Drops all traffic between this member and the others. Clients can still reach it. */
    public void cutOff(int member) {
        for (int other = 0; other < members.size(); other++) {
            if (other != member) {
                cut(network[member][other]);
                cut(network[other][member]);
            }
        }
    }

    private static void cut(TcpProxy between) {
        between.refuse(true);
        between.requests(TcpProxy.Mode.DROP);
        between.replies(TcpProxy.Mode.DROP);
    }

    /** Undoes {@link #cutOff}. */
    public void mend(int member) {
        for (int other = 0; other < members.size(); other++) {
            if (other != member) {
                mend(network[member][other]);
                mend(network[other][member]);
            }
        }
    }

    private static void mend(TcpProxy between) {
        // The existing connections have lost bytes, so they must be closed.
        between.cut();
        between.heal();
    }

    private static void pause() {
        try {
            TimeUnit.MILLISECONDS.sleep(5);
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    @Override
    public void close() {
        members.forEach(EtcdServer::kill);
        gates.forEach(Gate::close);
        for (TcpProxy[] some : network) {
            for (TcpProxy each : some) {
                if (each != null) {
                    each.close();
                }
            }
        }
        members.forEach(EtcdServer::close);
    }

    /**
     * The peer address of one member. All other members connect to the same address, so the gate identifies the caller
     * by the process that owns the socket, and forwards the connection to the proxy for that pair.
     */
    private final class Gate {
        private final int to;
        private final ServerSocket listener;

        Gate(int to) throws IOException {
            this.to = to;
            listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
            daemon(this::accept);
        }

        int port() {
            return listener.getLocalPort();
        }

        private void accept() {
            while (!listener.isClosed()) {
                try {
                    Socket client = listener.accept();
                    daemon(() -> connect(client));
                } catch (IOException e) {
                    // The gate was closed.
                }
            }
        }

        private void connect(Socket client) {
            try (client) {
                int from = member(client.getPort(), port());
                if (from < 0 || from == to) {
                    return;
                }
                try (Socket on = new Socket(InetAddress.getLoopbackAddress(), network[from][to].port())) {
                    client.setTcpNoDelay(true);
                    on.setTcpNoDelay(true);
                    daemon(() -> copy(on, client));
                    copy(client, on);
                }
            } catch (IOException e) {
                // The connecting member sees a broken connection.
            }
        }

        void close() {
            try {
                listener.close();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }

    private static void daemon(Runnable work) {
        Thread thread = new Thread(work, "etcd-peers");
        thread.setDaemon(true);
        thread.start();
    }

    /** Copies bytes, and closes both sockets when either ends. */
    static void copy(Socket from, Socket to) {
        try (from;
                to) {
            InputStream in = from.getInputStream();
            OutputStream out = to.getOutputStream();
            byte[] bytes = new byte[1 << 16];
            for (int n = in.read(bytes); n >= 0; n = in.read(bytes)) {
                out.write(bytes, 0, n);
            }
        } catch (IOException e) {
            // Both sockets are closed by now.
        }
    }

    /** Returns the member whose process owns the connection between these two loopback ports, or -1. */
    private int member(int local, int remote) throws IOException {
        String ends = String.format(" 0100007F:%04X 0100007F:%04X ", local, remote);
        String inode = "";
        for (String line : Files.readAllLines(Path.of("/proc/net/tcp"))) {
            if (line.contains(ends)) {
                inode = line.trim().split(" +", -1)[9];
            }
        }
        Path socket = Path.of("socket:[" + inode + "]");
        for (int i = 0; i < members.size(); i++) {
            if (!inode.isEmpty()
                    && members.get(i).isAlive()
                    && has(members.get(i).pid(), socket)) {
                return i;
            }
        }
        return -1;
    }

    private static boolean has(long pid, Path socket) throws IOException {
        try (Stream<Path> open = Files.list(Path.of("/proc", String.valueOf(pid), "fd"))) {
            for (Path each : open.toList()) {
                try {
                    if (Files.readSymbolicLink(each).equals(socket)) {
                        return true;
                    }
                } catch (NoSuchFileException e) {
                    // The descriptor was closed after the listing.
                }
            }
            return false;
        } catch (NoSuchFileException e) {
            return false;
        }
    }
}
