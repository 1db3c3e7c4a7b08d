package dev.mortise.lock.jdbc;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;

/** A proxy before PostgreSQL, without TLS, that refuses each login with the start-up parameter {@code options}. */
final class OptionsRefusingProxy implements AutoCloseable {
    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final AtomicInteger refusals = new AtomicInteger();
    private final int serverPort;
    private final String sqlState;

    OptionsRefusingProxy(int serverPort, String sqlState) throws IOException {
        this.serverPort = serverPort;
        this.sqlState = sqlState;
        threads.submit(() -> {
            while (true) {
                Socket client = listener.accept();
                threads.submit(() -> serve(client));
            }
        });
    }

    String url() {
        return "jdbc:postgresql://127.0.0.1:" + listener.getLocalPort() + "/postgres?sslmode=disable";
    }

    int refusals() {
        return refusals.get();
    }

    private Void serve(Socket client) throws IOException {
        try (client) {
            // The length of a message includes its own four bytes.
            DataInputStream in = new DataInputStream(client.getInputStream());
            byte[] startup = in.readNBytes(in.readInt() - 4);
            if (new String(startup, UTF_8).contains("\0options\0")) {
                refusals.incrementAndGet();
                client.getOutputStream().write('E');
                send(client, ("SFATAL\0C" + sqlState + "\0MFeature not supported\0\0").getBytes(UTF_8));
                return null;
            }
            try (Socket server = new Socket(InetAddress.getLoopbackAddress(), serverPort)) {
                send(server, startup);
                threads.submit(() -> server.getInputStream().transferTo(client.getOutputStream()));
                in.transferTo(server.getOutputStream());
                return null;
            }
        }
    }

    private static void send(Socket to, byte[] message) throws IOException {
        DataOutputStream out = new DataOutputStream(to.getOutputStream());
        out.writeInt(message.length + 4);
        out.write(message);
    }

    @Override
    public void close() throws IOException {
        listener.close();
        threads.shutdownNow();
    }
}
