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
final class Late implements AutoCloseable {
    private final ServerSocket door = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final int to;
    private final Set<Way> ways = ConcurrentHashMap.newKeySet();

    /** Starts a proxy for the server at this loopback port. */
    Late(int to) throws IOException {
        this.to = to;
        daemon(this::accept);
    }

    int port() {
        return door.getLocalPort();
    }

    /** Holds back everything that is sent over the existing connections. Later connections work normally. */
    void keepBack() {
        ways.forEach(Way::keepBack);
    }

    /** Closes the clients' side of the connections that were held back. */
    void breakToClients() {
        ways.forEach(Way::breakToClient);
    }

    /** Sends the held-back bytes to the server. */
    void deliver() {
        ways.forEach(Way::deliver);
    }

    private static void daemon(Runnable work) {
        Thread thread = new Thread(work, "late");
        thread.setDaemon(true);
        thread.start();
    }

    private void accept() {
        while (!door.isClosed()) {
            try {
                Way way = new Way(door.accept());
                ways.add(way);
                daemon(way::requests);
                daemon(way::replies);
            } catch (IOException e) {
                // The proxy was closed, or the server is down.
            }
        }
    }

    private final class Way {
        private final Socket client;
        private final Socket server;
        private final ByteArrayOutputStream kept = new ByteArrayOutputStream();

        /**
         * Whether requests are being held back. Once they have been, the client's disconnect is also hidden from the
         * server.
         */
        private boolean keeps;

        private boolean wasKept;

        Way(Socket client) throws IOException {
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

        private synchronized void keepBack() {
            keeps = true;
            wasKept = true;
        }

        private void breakToClient() {
            if (isKept()) {
                close(client);
            }
        }

        private synchronized boolean isKept() {
            return wasKept;
        }

        private synchronized void deliver() {
            if (keeps) {
                keeps = false;
                try {
                    kept.writeTo(server.getOutputStream());
                } catch (IOException e) {
                    // The server is down, or has closed the connection.
                }
                kept.reset();
            }
        }

        private synchronized void pass(byte[] bytes, int length) throws IOException {
            if (keeps) {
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
            ways.remove(this);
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
            door.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        ways.forEach(Way::close);
    }
}
