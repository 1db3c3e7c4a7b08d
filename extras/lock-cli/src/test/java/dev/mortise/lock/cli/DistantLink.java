package dev.mortise.lock.cli;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.Arrays;
import java.util.Queue;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * A proxy that makes a server distant, and counts sequential round trips. {@code TcpProxy} delays one chunk after another,
 * so it would spread the responses of a pipeline over several trips.
 */
final class DistantLink implements AutoCloseable {
    private final ServerSocket listener = new ServerSocket(0, 100, InetAddress.getLoopbackAddress());
    private final Queue<Socket> sockets = new ConcurrentLinkedQueue<>();
    private final ScheduledExecutorService deliveries = Executors.newSingleThreadScheduledExecutor();
    private final AtomicInteger trips = new AtomicInteger();

    volatile Duration delay = Duration.ZERO;

    DistantLink(int serverPort) throws IOException {
        start(() -> {
            while (true) {
                connect(listener.accept(), new Socket(InetAddress.getLoopbackAddress(), serverPort));
            }
        });
    }

    int port() {
        return listener.getLocalPort();
    }

    /** The longest chain so far of requests that each followed the response to the one before. */
    int trips() {
        return trips.get();
    }

    private void connect(Socket client, Socket server) throws IOException {
        sockets.add(client);
        sockets.add(server);
        client.setTcpNoDelay(true);
        server.setTcpNoDelay(true);
        AtomicInteger trip = new AtomicInteger();
        start(() -> read(client, server, request -> {
            trip.set(trips.get() + 1);
            server.getOutputStream().write(request);
        }));
        start(() -> read(server, client, response -> {
            int answered = trip.get();
            Callable<Void> deliver = () -> {
                trips.accumulateAndGet(answered, Math::max);
                client.getOutputStream().write(response);
                return null;
            };
            var _ = deliveries.schedule(deliver, delay.toNanos(), TimeUnit.NANOSECONDS);
        }));
    }

    private interface Sink {
        void accept(byte[] chunk) throws IOException;
    }

    private static void read(Socket from, Socket to, Sink sink) throws IOException {
        try (from;
                to) {
            byte[] bytes = new byte[1 << 16];
            for (int n; (n = from.getInputStream().read(bytes)) >= 0; ) {
                sink.accept(Arrays.copyOf(bytes, n));
            }
        }
    }

    private interface Loop {
        void run() throws IOException;
    }

    private static void start(Loop loop) {
        Thread.ofPlatform().daemon().start(() -> {
            try {
                loop.run();
            } catch (IOException e) {
                // One end has closed.
            }
        });
    }

    @Override
    public void close() throws IOException {
        listener.close();
        for (Socket socket : sockets) {
            socket.close();
        }
        deliveries.shutdownNow();
    }
}
