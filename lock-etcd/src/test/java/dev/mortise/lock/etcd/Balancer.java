package dev.mortise.lock.etcd;

import dev.mortise.lock.internal.concurrent.Threads;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;

/** One address in front of etcd's members. Unlike a proxy's, its partition also drops the packets of a TCP handshake. */
final class Balancer implements AutoCloseable {
    /** The port that new connections reach. */
    volatile int target;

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

    String uri() {
        return "etcd://127.0.0.1:" + listener.getLocalPort();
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
                Threads.start("test-balancer", () -> EtcdCluster.copy(server, client));
            } catch (IOException e) {
                // The listener was closed.
            }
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
