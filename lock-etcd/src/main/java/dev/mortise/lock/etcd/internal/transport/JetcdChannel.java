package dev.mortise.lock.etcd.internal.transport;

import io.etcd.jetcd.Client;
import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.lang.reflect.Field;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Makes a jetcd client open new connections. jetcd has no API for that, and by default notices a silently dropped
 * connection after 40 seconds, which is longer than a lease.
 */
final class JetcdChannel {
    private static final Logger LOG = System.getLogger(JetcdChannel.class.getName());

    private final Client client;
    private final AtomicBoolean warned = new AtomicBoolean();

    JetcdChannel(Client client) {
        this.client = client;
    }

    /**
     * The application's calls and watches continue on the old connections. If the client is a wrapper, or a version
     * with other fields, this only warns, once.
     */
    void reconnect() {
        try {
            // Null until the first request.
            ManagedChannel channel = (ManagedChannel) field(field(client, "connectionManager"), "managedChannel");
            if (channel != null && channel.getState(false) != ConnectivityState.CONNECTING) {
                channel.enterIdle();
            }
        } catch (ReflectiveOperationException | RuntimeException e) {
            LOG.log(
                    warned.getAndSet(true) ? Level.DEBUG : Level.WARNING,
                    "cannot reconnect this jetcd client, which is a wrapper or an unknown version, so a silent"
                            + " connection can cost leases; shorten its keep-alive settings, or connect by URI",
                    e);
        }
    }

    private static Object field(Object of, String name) throws ReflectiveOperationException {
        Field field = of.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field.get(of);
    }
}
