package dev.mortise.lock.redis.internal.connection;

import java.util.LinkedHashSet;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.Connection;
import redis.clients.jedis.HostAndPort;

/**
 * A deployment as Jedis sees it: its pools and its topology. Thread-safe. The methods that may block have no time
 * limit, so they run in the {@link BackgroundTasks}.
 */
public interface Servers extends AutoCloseable {
    /** The master of a slot, as far as it is known. Does not block. */
    @Nullable
    HostAndPort master(int slot);

    /** Borrows a connection, which {@link Connection#close} returns. May block. */
    Connection borrow(HostAndPort server);

    /** Closes the idle connections of a server's pool, if Jedis exposes that pool. May block. */
    void closeIdle(HostAndPort server);

    /** Reads the topology at connect. May block. */
    default void discover() {
        refresh(null);
    }

    /**
     * Reads the topology again after a failure, on one thread at a time. May block.
     *
     * @param suspect the server that failed, if any
     */
    default void refresh(@Nullable HostAndPort suspect) {}

    /** Whether another server can take over, so that a call that was not sent is worth retrying. */
    default boolean canFailOver() {
        return true;
    }

    default boolean isCluster() {
        return false;
    }

    default Set<HostAndPort> masters() {
        Set<HostAndPort> masters = new LinkedHashSet<>();
        for (int slot = 0; slot < (isCluster() ? SlotMap.SLOTS : 1); slot++) {
            HostAndPort master = master(slot);
            if (master != null) {
                masters.add(master);
            }
        }
        return masters;
    }

    /** Closes what we opened, and nothing of the application's. May block. */
    @Override
    default void close() {}
}
