package org.example.lock.hazelcast;

import com.hazelcast.config.Config;
import com.hazelcast.config.InMemoryFormat;
import com.hazelcast.config.MapConfig;
import com.hazelcast.config.MergePolicyConfig;
import com.hazelcast.core.HazelcastInstance;
import com.hazelcast.spi.properties.ClusterProperty;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.Objects;

/**
 * Locks in a Hazelcast cluster of which the application is a member or a client.
 *
 * <pre>{@code
 * HazelcastInstance hazelcast = Hazelcast.newHazelcastInstance(HazelcastLocks.configure(new Config()));
 * LockClient locks = LockClient.builder(HazelcastLocks.over(hazelcast)).build();
 * }</pre>
 */
public final class HazelcastLocks {
    static final String MAP = "mortise.locks";

    /** The default call timeout of a {@code LockClient}. */
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(3);

    private HazelcastLocks() {}

    /**
     * Adds the settings that the locks need to a member's configuration, replacing any for the same map. Every member
     * needs these settings, and this jar on its class path.
     *
     * @return the same configuration
     */
    public static Config configure(Config member) {
        // An operation must fail unless the backups have acknowledged it.
        member.setProperty(ClusterProperty.FAIL_ON_INDETERMINATE_OPERATION_STATE.getName(), "true");
        return member.addMapConfig(new MapConfig(MAP)
                .setInMemoryFormat(InMemoryFormat.OBJECT)
                .setBackupCount(1)
                .setMergePolicyConfig(new MergePolicyConfig().setPolicy(LargestToken.class.getName())));
    }

    /**
     * Opens a backend whose call timeout suits the default lease of 30 seconds, or a longer one.
     *
     * @see #over(HazelcastInstance, BackendContext)
     */
    public static LockBackend over(HazelcastInstance hazelcast) {
        return over(hazelcast, BackendContext.of(System::nanoTime, CALL_TIMEOUT));
    }

    /**
     * Opens a backend on the map {@code mortise.locks} of this cluster. It shares its locks with clients that use
     * {@code hazelcast://}.
     *
     * @param hazelcast a member or a client; the backend does not shut it down
     * @param context the client's ticker and call timeout, which must be at most a quarter of its shortest lease
     * @throws dev.mortise.lock.LockStoreException if the cluster does not respond, or the map's settings could lose
     *     locks
     */
    public static LockBackend over(HazelcastInstance hazelcast, BackendContext context) {
        Objects.requireNonNull(hazelcast, "hazelcast");
        String store = "hazelcast://" + hazelcast.getConfig().getClusterName();
        return HazelcastBackend.open(store, hazelcast, MAP, context, () -> {});
    }
}
