package dev.mortise.lock.redis.internal.connection;

import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.internal.concurrent.Deadline;
import java.util.Collections;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.Connection;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.exceptions.JedisConnectionException;

/**
 * Borrows connections from Jedis within a deadline, and validates them. A lock request cannot be resent, so a dead
 * connection must be found before the request is written. Thread-safe.
 */
final class Borrower {
    /** A connection that was idle for longer gets a {@code PING}: servers and firewalls drop idle connections. */
    private static final long FRESH_NANOS = TimeUnit.SECONDS.toNanos(1);

    private record Usage(long first, long last) {}

    private final Map<Connection, Usage> usage = Collections.synchronizedMap(new WeakHashMap<>());

    /** When each server last failed. Connections that were in use before then are replaced. */
    private final Map<HostAndPort, Long> failed = new ConcurrentHashMap<>();

    /** Failed servers whose pools may still hold old connections that we have never seen. */
    private final Set<HostAndPort> toClear = ConcurrentHashMap.newKeySet();

    private final Servers servers;
    private final @Nullable ClientConfig config;
    private final BackgroundTasks background;
    private final Watchdog watchdog;

    /**
     * @param config null if the pools are the application's
     */
    Borrower(Servers servers, @Nullable ClientConfig config, BackgroundTasks background, Watchdog watchdog) {
        this.servers = servers;
        this.config = config;
        this.background = background;
        this.watchdog = watchdog;
    }

    /** Returns a connection that has responded recently. The caller must pass it to {@link #giveBack}. */
    TimedConnection borrow(HostAndPort server, Deadline wait) throws StoreFailure, InterruptedException {
        try {
            return validated(server, wait);
        } catch (JedisConnectionException e) {
            throw config == null ? e : config.explain(server, e);
        }
    }

    private TimedConnection validated(HostAndPort server, Deadline wait) throws StoreFailure, InterruptedException {
        boolean lastTry = false;
        while (true) {
            Connection idle = config == null || toClear.contains(server)
                    ? null
                    : ClientConfig.borrowIdle(() -> servers.borrow(server));
            Connection jedis =
                    idle != null ? idle : background.call(wait, () -> clearAndBorrow(server), Connection::close);
            TimedConnection connection = new TimedConnection(server, jedis, watchdog);
            Usage known = usage.get(jedis);
            long now = System.nanoTime();
            Long failure = failed.get(server);
            if (known != null && failure != null && known.first() - failure < 0) {
                discard(connection);
                continue;
            }
            if (known != null && now - known.last() < FRESH_NANOS) {
                return connection;
            }
            lastTry |= known == null && idle == null && config != null;
            boolean valid = false;
            try {
                // Half of the time is left for a new connection.
                connection.ping(lastTry ? wait : wait.part(wait.left() / 2));
                usage.putIfAbsent(jedis, new Usage(now, now));
                valid = true;
                return connection;
            } catch (JedisConnectionException e) {
                if (lastTry || background.isClosed()) {
                    throw e;
                }
                distrust(server);
                lastTry = true;
            } finally {
                if (!valid) {
                    discard(connection);
                }
            }
        }
    }

    private Connection clearAndBorrow(HostAndPort server) {
        if (toClear.remove(server)) {
            servers.closeIdle(server);
        }
        return servers.borrow(server);
    }

    /**
     * Replaces all connections to a server. Whatever broke one has probably broken the others, or the address has
     * moved.
     */
    void distrust(HostAndPort server) {
        failed.put(server, System.nanoTime());
        toClear.add(server);
    }

    void giveBack(TimedConnection connection) {
        usage.computeIfPresent(connection.jedis(), (jedis, known) -> new Usage(known.first(), System.nanoTime()));
        connection.giveBack();
    }

    private static void discard(TimedConnection connection) {
        connection.kill();
        connection.giveBack();
    }
}
