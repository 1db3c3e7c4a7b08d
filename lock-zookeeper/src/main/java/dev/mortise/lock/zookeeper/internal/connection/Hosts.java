package dev.mortise.lock.zookeeper.internal.connection;

import dev.mortise.lock.internal.concurrent.Deadline;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.apache.zookeeper.client.HostProvider;

/**
 * Chooses the next server for a handle. ZooKeeper's own provider sleeps a second per round, gives a hung server a
 * share of the session timeout, and cannot skip a server. Used by the handle's send thread.
 */
public final class Hosts implements HostProvider {
    private static final long ROUND_PAUSE_MILLIS = 100;

    interface Listener {

        /** Called before each attempt, so the previous connection has ended. Returns false to skip the server. */
        boolean connecting(InetSocketAddress server);

        default void connected() {}

        /** The client divides its session timeout by this number to get the timeout of an attempt. */
        default int attemptsPerTimeout(int servers) {
            return servers;
        }
    }

    /** The only way to skip an attempt: the client logs the exception and asks for the next server. */
    private static final class Skipped extends RuntimeException {
        private static final long serialVersionUID = 1;

        Skipped(InetSocketAddress server) {
            super(
                    "not connecting to " + server + " now: it is unavailable, or would shorten the session",
                    null,
                    false,
                    false);
        }
    }

    private final Supplier<List<InetSocketAddress>> servers;
    private final AtomicInteger first;
    private final Listener listener;
    private int position;
    private int failures;

    /**
     * Starts with the server that last worked.
     *
     * @param first its position, shared by all handles of a client
     */
    Hosts(Supplier<List<InetSocketAddress>> servers, AtomicInteger first, Listener listener) {
        this.servers = servers;
        this.first = first;
        this.listener = listener;
        position = first.get() - 1;
    }

    @Override
    public int size() {
        return listener.attemptsPerTimeout(servers.get().size());
    }

    @Override
    public InetSocketAddress next(long spinDelay) {
        List<InetSocketAddress> all = servers.get();
        if (failures++ >= all.size()) {
            Deadline.after(Duration.ofMillis(spinDelay))
                    .pauseUninterruptibly(TimeUnit.MILLISECONDS.toNanos(ROUND_PAUSE_MILLIS));
        }
        position++;
        // Until this server responds, new handles start with the next one.
        first.compareAndSet(position, position + 1);
        InetSocketAddress server = resolve(all.get(Math.floorMod(position, all.size())));
        if (!listener.connecting(server)) {
            throw new Skipped(server);
        }
        return server;
    }

    private static InetSocketAddress resolve(InetSocketAddress address) {
        if (!address.isUnresolved()) {
            return address;
        }
        try {
            InetAddress[] found = InetAddress.getAllByName(address.getHostString());
            InetAddress one = found[(int) (System.nanoTime() >>> 10 & 0xffff) % found.length];
            return new InetSocketAddress(one, address.getPort());
        } catch (UnknownHostException e) {
            return address;
        }
    }

    @Override
    public void onConnected() {
        failures = 0;
        first.set(position);
        listener.connected();
    }

    /** Always requests a new connection; see {@link SessionState#dropConnection}. */
    @Override
    public boolean updateServerList(Collection<InetSocketAddress> ignored, InetSocketAddress current) {
        return true;
    }
}
