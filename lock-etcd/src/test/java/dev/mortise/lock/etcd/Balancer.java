package dev.mortise.lock.etcd;

import dev.mortise.lock.internal.concurrent.Threads;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;

/** One address in front of etcd's members. Unlike a proxy's, its partition also drops the packets of a TCP handshake. */
final class Balancer implements AutoCloseable {
    /** The port that new connections reach. */
    volatile int target;

    /** The latency that the responses of new connections get. Data that is sent together arrives together. */
    volatile Supplier<Duration> latency = () -> Duration.ZERO;

    final AtomicInteger connections = new AtomicInteger();

    private final ServerSocket listener;
    private final List<Socket> sockets = new CopyOnWriteArrayList<>();
    private volatile CompletableFuture<Void> healed = CompletableFuture.completedFuture(null);

    Balancer(int target) throws IOException {
        this("127.0.0.1", 0, target);
    }

    Balancer(String address, int port, int target) throws IOException {
        listener = new ServerSocket(port, 1, InetAddress.getByName(address));
        this.target = target;
        Threads.start("test-balancer", this::accept);
    }

    int port() {
        return listener.getLocalPort();
    }

    long openConnections() {
        return sockets.stream().filter(socket -> !socket.isClosed()).count();
    }

    String uri() {
        return "etcd://127.0.0.1:" + port();
    }

    private void accept() {
        while (!listener.isClosed()) {
            try {
                Socket client = listener.accept();
                sockets.add(client);
                healed.join();
                connections.incrementAndGet();
                Socket server = new Socket(InetAddress.getLoopbackAddress(), target);
                Threads.start("test-balancer", () -> EtcdCluster.copy(client, server));
                Supplier<Duration> own = latency;
                Threads.start("test-balancer", () -> copyLate(server, client, own));
            } catch (IOException e) {
                // The listener was closed.
            }
        }
    }

    private static void copyLate(Socket from, Socket to, Supplier<Duration> latency) {
        try (from;
                to;
                ExecutorService inOrder = Executors.newSingleThreadExecutor()) {
            byte[] buffer = new byte[1 << 16];
            for (int length; (length = from.getInputStream().read(buffer)) >= 0; ) {
                byte[] data = Arrays.copyOf(buffer, length);
                long due = System.nanoTime() + latency.get().toNanos();
                var _ = inOrder.submit(() -> {
                    TimeUnit.NANOSECONDS.sleep(due - System.nanoTime());
                    to.getOutputStream().write(data);
                    return null;
                });
            }
        } catch (IOException e) {
            // One side has closed the connection.
        }
    }

    /** Ends the open connections, and accepts no new one. */
    void partition() throws IOException {
        stopAccepting();
        disconnect();
    }

    /** Fills the listener's backlog, so that the kernel ignores every SYN. The open connections continue. */
    void stopAccepting() throws IOException {
        healed = new CompletableFuture<>();
        while (true) {
            try (Socket filler = new Socket()) {
                filler.connect(listener.getLocalSocketAddress(), 1_500);
            } catch (SocketTimeoutException full) {
                return;
            }
        }
    }

    void heal() {
        healed.complete(null);
    }

    private void disconnect() throws IOException {
        for (Socket socket : sockets) {
            socket.close();
        }
    }

    @Override
    public void close() throws IOException {
        listener.close();
        heal();
        disconnect();
    }
}
