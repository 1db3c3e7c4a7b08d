package dev.mortise.lock.redis;

import dev.mortise.lock.internal.concurrent.Threads;
import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;

/**
 * Imitates the address of a managed service: a proxy that routes each script by the hash tag of its first key, and
 * that can move to other servers, refuse commands and drop connections. It has no publish/subscribe.
 */
final class Endpoint implements AutoCloseable {
    /** A special reply that makes the endpoint close the connection. */
    static final String HANG_UP = "hang up";

    private final ServerSocket listener = new ServerSocket(0, 200, InetAddress.getLoopbackAddress());
    private final Set<Socket> clients = ConcurrentHashMap.newKeySet();
    private final Set<Socket> dropped = ConcurrentHashMap.newKeySet();
    private volatile List<RedisServer> shards;
    private volatile Function<String, String> ownReply = command -> null;

    Endpoint(RedisServer... shards) throws IOException {
        moveTo(shards);
        Threads.start("endpoint", this::accept);
    }

    int port() {
        return listener.getLocalPort();
    }

    /** New connections go to these servers; existing ones stay where they are. */
    void moveTo(RedisServer... servers) {
        shards = List.of(servers);
    }

    /** Maps a command name to the endpoint's own reply, or to null to forward the command. */
    void intercept(Function<String, String> reply) {
        ownReply = reply;
    }

    /** Makes the existing connections discard all further requests. */
    void dropSilently() {
        dropped.addAll(clients);
    }

    private void accept() {
        try {
            while (true) {
                Socket client = listener.accept();
                client.setTcpNoDelay(true);
                clients.add(client);
                List<RedisServer> servers = shards;
                Threads.start("endpoint", () -> serve(client, servers));
            }
        } catch (IOException e) {
            // The test has closed the listener.
        }
    }

    private void serve(Socket client, List<RedisServer> servers) {
        Map<RedisServer, Socket> upstream = new HashMap<>();
        try (client) {
            InputStream in = new BufferedInputStream(client.getInputStream());
            while (true) {
                List<String> words = new ArrayList<>();
                String request = read(in, words);
                if (dropped.contains(client)) {
                    continue;
                }
                String reply = words.get(0).equals("SUBSCRIBE") ? HANG_UP : ownReply.apply(words.get(0));
                if (HANG_UP.equals(reply)) {
                    return;
                }
                if (reply == null) {
                    String tag = words.get(0).startsWith("EVAL") ? words.get(3).split("[{}]")[1] : "";
                    RedisServer server = servers.get(Math.floorMod(tag.hashCode(), servers.size()));
                    if (!upstream.containsKey(server)) {
                        upstream.put(server, new Socket(InetAddress.getLoopbackAddress(), server.port()));
                    }
                    Socket socket = upstream.get(server);
                    socket.getOutputStream().write(request.getBytes(StandardCharsets.ISO_8859_1));
                    reply = read(new BufferedInputStream(socket.getInputStream()), new ArrayList<>());
                }
                client.getOutputStream().write(reply.getBytes(StandardCharsets.ISO_8859_1));
            }
        } catch (IOException e) {
            // One side has closed the connection.
        } finally {
            upstream.values().forEach(Endpoint::close);
        }
    }

    /** Returns one RESP2 value as it was sent, and collects its bulk strings. */
    private static String read(InputStream in, List<String> strings) throws IOException {
        StringBuilder value = new StringBuilder();
        for (int c = 0; c != '\n'; value.append((char) c)) {
            c = in.read();
            if (c < 0) {
                throw new EOFException();
            }
        }
        char type = value.charAt(0);
        int size =
                type == '$' || type == '*' ? Integer.parseInt(value.substring(1).trim()) : -1;
        if (type == '$' && size >= 0) {
            String text = new String(in.readNBytes(size + 2), StandardCharsets.ISO_8859_1);
            strings.add(text.trim());
            value.append(text);
        }
        for (int i = 0; type == '*' && i < size; i++) {
            value.append(read(in, strings));
        }
        return value.toString();
    }

    private static void close(Socket socket) {
        try {
            socket.close();
        } catch (IOException e) {
            // The socket is already closed.
        }
    }

    @Override
    public void close() throws IOException {
        listener.close();
        clients.forEach(Endpoint::close);
    }
}
