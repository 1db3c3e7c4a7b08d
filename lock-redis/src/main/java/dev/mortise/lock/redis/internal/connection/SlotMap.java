package dev.mortise.lock.redis.internal.connection;

import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.HostAndPort;

/** A reply to {@code CLUSTER SLOTS}. Immutable. */
public final class SlotMap {
    public static final int SLOTS = 16384;

    private final @Nullable HostAndPort[] bySlot = new HostAndPort[SLOTS];
    private final Set<HostAndPort> masters = new HashSet<>();
    private final Set<HostAndPort> members = new HashSet<>();

    /** A node that announces no address is at the host of {@code source}, the server that replied. */
    SlotMap(HostAndPort source, List<?> ranges) {
        for (Object each : ranges) {
            List<?> range = (List<?>) each;
            for (int i = 2; i < range.size(); i++) {
                List<?> node = (List<?>) range.get(i);
                String host = node.get(0) == null ? "" : Replies.text(node.get(0));
                var address = new HostAndPort(host.isEmpty() ? source.getHost() : host, number(node, 1));
                members.add(address);
                if (i == 2) {
                    masters.add(address);
                    Arrays.fill(bySlot, number(range, 0), number(range, 1) + 1, address);
                }
            }
        }
    }

    private static int number(List<?> reply, int index) {
        return ((Long) reply.get(index)).intValue();
    }

    @Nullable
    HostAndPort master(int slot) {
        return bySlot[slot];
    }

    Set<HostAndPort> masters() {
        return Set.copyOf(masters);
    }

    /** Returns all masters and replicas. */
    Set<HostAndPort> members() {
        return Set.copyOf(members);
    }
}
