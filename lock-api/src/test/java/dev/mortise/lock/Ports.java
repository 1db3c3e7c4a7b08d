package dev.mortise.lock;

import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ThreadLocalRandom;

/** Allocates ports for test servers. */
public final class Ports {
    /** Reserves each allocated port across JVMs, by binding the UDP port of the same number. */
    private static final Queue<DatagramSocket> GIVEN = new ConcurrentLinkedQueue<>();

    private Ports() {}

    /**
     * Returns a free loopback port that no other test gets while this JVM runs, even in another JVM. It is below the
     * ephemeral range, so an outgoing connection cannot take it while its server is down.
     */
    public static int free() {
        for (int i = 0; i < 1000; i++) {
            int port = ThreadLocalRandom.current().nextInt(12_000, 32_000);
            try {
                GIVEN.add(new DatagramSocket(port, InetAddress.getLoopbackAddress()));
                try (ServerSocket free = new ServerSocket()) {
                    free.setReuseAddress(false);
                    free.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), 1);
                    return port;
                }
            } catch (IOException e) {
                // The port is in use; try another.
            }
        }
        throw new AssertionError("no free port");
    }
}
