package dev.mortise.lock.etcd;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * A proxy that holds back requests, closes the clients' side of their connections, and delivers the requests later,
 * after their sender has given up. A plain delay cannot reorder requests, because an etcd client sends them all over
 * one connection. Thread-safe.
 */
final class DelayingProxy implements AutoCloseable {
    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final int to;
    private final Set<Connection> connections = ConcurrentHashMap.newKeySet();

    /** Starts a proxy for the server at this loopback port. */
    DelayingProxy(int to) throws IOException {
        this.to = to;
        daemon(this::accept);
    }

    int port() {
        return listener.getLocalPort();
    }

    /** Holds back everything that is sent over the existing connections. Later connections work normally. */
    void holdBack() {
        connections.forEach(Connection::holdBack);
    }

    /** Closes the clients' side of the connections that were held back. */
    void disconnectClients() {
        connections.forEach(Connection::disconnectClient);
    }

    /** Sends the held-back bytes to the server. */
    void deliver() {
        connections.forEach(Connection::deliver);
    }

    private static void daemon(Runnable work) {
        Thread thread = new Thread(work, "late");
        thread.setDaemon(true);
        thread.start();
    }

    private void accept() {
        while (!listener.isClosed()) {
            try {
                Connection connection = new Connection(listener.accept());
                connections.add(connection);
                daemon(connection::requests);
                daemon(connection::replies);
            } catch (IOException e) {
                // The proxy was closed, or the server is down.
            }
        }
    }

    private final class Connection {
        private final Socket client;
        private final Socket server;
        private final ByteArrayOutputStream kept = new ByteArrayOutputStream();

        /**
         * Whether requests are being held back. Once they have been, the client's disconnect is also hidden from the
         * server.
         */
        private boolean holding;

        private boolean wasKept;

        Connection(Socket client) throws IOException {
            this.client = client;
            try {
                server = new Socket(InetAddress.getLoopbackAddress(), to);
            } catch (IOException e) {
                client.close();
                throw e;
            }
            client.setTcpNoDelay(true);
            server.setTcpNoDelay(true);
        }

        private synchronized void holdBack() {
            holding = true;
            wasKept = true;
        }

        private void disconnectClient() {
            if (isKept()) {
                close(client);
            }
        }

        private synchronized boolean isKept() {
            return wasKept;
        }

        private synchronized void deliver() {
            if (holding) {
                holding = false;
                try {
                    kept.writeTo(server.getOutputStream());
                } catch (IOException e) {
                    // The server is down, or has closed the connection.
                }
                kept.reset();
            }
        }

        private synchronized void pass(byte[] bytes, int length) throws IOException {
            if (holding) {
                kept.write(bytes, 0, length);
            } else {
                server.getOutputStream().write(bytes, 0, length);
            }
        }

        void requests() {
            byte[] bytes = new byte[1 << 16];
            try {
                for (int n = client.getInputStream().read(bytes);
                        n >= 0;
                        n = client.getInputStream().read(bytes)) {
                    pass(bytes, n);
                }
            } catch (IOException e) {
                // The connection to the client or to the server broke.
            }
            // The server would discard the held-back requests if it saw the client disconnect.
            if (!isKept()) {
                close(server);
            }
        }

        void replies() {
            byte[] bytes = new byte[1 << 16];
            try {
                for (int n = server.getInputStream().read(bytes);
                        n >= 0;
                        n = server.getInputStream().read(bytes)) {
                    try {
                        client.getOutputStream().write(bytes, 0, n);
                    } catch (IOException e) {
                        // The client is gone. Keep reading, so that the server does not block.
                    }
                }
            } catch (IOException e) {
                // The server is gone.
            }
            close();
        }

        private void close() {
            close(client);
            close(server);
            connections.remove(this);
        }

        private static void close(Socket socket) {
            try {
                socket.close();
            } catch (IOException e) {
                // The socket is unusable either way.
            }
        }
    }

    @Override
    public void close() {
        try {
            listener.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        connections.forEach(Connection::close);
    }
}
