package dev.mortise.lock.bench;

import java.util.List;
import java.util.stream.Collectors;

/**
 * The servers that a client connects to.
 *
 * @param lean whether the client is one of several in its process, and must keep its pools small
 */
record Target(Tier tier, List<Integer> ports, boolean lean) {
    int port() {
        return ports.get(0);
    }

    /** The servers as a URI lists them. */
    String hosts() {
        return ports.stream().map(port -> "127.0.0.1:" + port).collect(Collectors.joining(","));
    }
}
