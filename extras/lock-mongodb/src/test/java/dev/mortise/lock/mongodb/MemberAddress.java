package dev.mortise.lock.mongodb;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import dev.mortise.lock.Ports;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.function.BooleanSupplier;
import java.util.function.IntPredicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The address that a replica set advertises for one member. The driver discovers it, and would otherwise bypass the
 * kit's proxy. Clients are forwarded to that proxy, and other members to the server unless they are partitioned from it.
 */
final class MemberAddress implements AutoCloseable {
    /** With test commands enabled, a member's first message names its own host and port. */
    private static final Pattern MEMBER = Pattern.compile("hostInfo\0.{4}[^\0]*:(\\d+)\0", Pattern.DOTALL);

    private final ServerSocket listener = new ServerSocket(Ports.free(), 500, InetAddress.getLoopbackAddress());

    /** @param linked whether the member with that port can reach this one */
    MemberAddress(int serverPort, int proxyPort, IntPredicate linked) throws IOException {
        inBackground(() -> {
            while (true) {
                Socket from = listener.accept();
                inBackground(() -> forward(from, serverPort, proxyPort, linked));
            }
        });
    }

    String host() {
        return "127.0.0.1:" + listener.getLocalPort();
    }

    private static void forward(Socket from, int serverPort, int proxyPort, IntPredicate linked) throws IOException {
        try (from) {
            byte[] header = from.getInputStream().readNBytes(4);
            if (header.length < 4) {
                return;
            }
            int length = ByteBuffer.wrap(header).order(ByteOrder.LITTLE_ENDIAN).getInt();
            byte[] hello = from.getInputStream().readNBytes(length - 4);
            String text = new String(hello, ISO_8859_1);
            Matcher member = MEMBER.matcher(text);
            int source = member.find() ? Integer.parseInt(member.group(1)) : 0;
            BooleanSupplier open = () -> source == 0 || linked.test(source);
            // A starting member also connects, without its name, to find its own address.
            int target = text.contains("mongo-java-driver") ? proxyPort : serverPort;
            try (Socket to = new Socket(InetAddress.getLoopbackAddress(), target)) {
                to.getOutputStream()
                        .write(ByteBuffer.allocate(length)
                                .put(header)
                                .put(hello)
                                .array());
                inBackground(() -> copy(to, from, open));
                copy(from, to, open);
            }
        }
    }

    private static void copy(Socket from, Socket to, BooleanSupplier open) throws IOException {
        try (to) {
            to.setTcpNoDelay(true);
            byte[] buffer = new byte[65_536];
            for (int n; (n = from.getInputStream().read(buffer)) >= 0 && open.getAsBoolean(); ) {
                to.getOutputStream().write(buffer, 0, n);
            }
        }
    }

    private interface Io {
        void run() throws IOException;
    }

    private static void inBackground(Io work) {
        Thread thread = new Thread(() -> {
            try {
                work.run();
            } catch (IOException e) {
                // One side has closed its socket.
            }
        });
        thread.setDaemon(true);
        thread.start();
    }

    @Override
    public void close() throws IOException {
        listener.close();
    }
}
