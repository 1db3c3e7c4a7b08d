package dev.mortise.lock.etcd.internal.transport;

import io.etcd.jetcd.Client;
import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.lang.reflect.Field;

/**
 * Makes a jetcd client open new connections. jetcd has no API for that, and by default notices a silently dropped
 * connection after 40 seconds, which is longer than a lease.
 */
final class JetcdChannel {
    private static final Logger LOG = System.getLogger(JetcdChannel.class.getName());

    private JetcdChannel() {}

    /**
     * The application's calls and watches continue on the old connections. Does nothing if the client is a wrapper, or
     * a version with other fields.
     */
    static void reconnect(Client client) {
        try {
            if (field(field(client, "connectionManager"), "managedChannel") instanceof ManagedChannel channel
                    && channel.getState(false) != ConnectivityState.CONNECTING) {
                channel.enterIdle();
            }
        } catch (ReflectiveOperationException | RuntimeException e) {
            LOG.log(Level.DEBUG, "cannot reconnect this jetcd client; its own keep-alive settings apply", e);
        }
    }

    private static Object field(Object of, String name) throws ReflectiveOperationException {
        Field field = of.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field.get(of);
    }
}
