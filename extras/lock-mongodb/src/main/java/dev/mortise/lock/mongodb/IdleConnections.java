package dev.mortise.lock.mongodb;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import com.mongodb.MongoException;
import com.mongodb.MongoInterruptedException;
import com.mongodb.client.MongoDatabase;
import com.mongodb.connection.ConnectionId;
import com.mongodb.connection.ServerId;
import com.mongodb.event.ConnectionCheckedInEvent;
import com.mongodb.event.ConnectionCheckedOutEvent;
import com.mongodb.event.ConnectionClosedEvent;
import com.mongodb.event.ConnectionPoolListener;
import com.mongodb.event.ConnectionReadyEvent;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.locks.ReentrantLock;
import org.bson.Document;
import org.jspecify.annotations.Nullable;

/**
 * Keeps calls off pooled connections that a firewall has silently dropped. The driver does not check a connection, but
 * it takes the one that was used last, and closes one on which a request times out. Thread-safe.
 */
final class IdleConnections implements ConnectionPoolListener {
    private static final long TRUSTED_FOR_NANOS = MILLISECONDS.toNanos(1500);

    private record Idle(ServerId server, long since) {}

    /** By the local id, because the driver adds the server's id to a {@link ConnectionId} during the handshake. */
    private final Map<Long, Idle> pooled = new ConcurrentHashMap<>();

    private final ReentrantLock checking = new ReentrantLock();
    private volatile @Nullable ServerId primary;

    /** As {@link #checkAtOnce}, but concurrent callers wait for the check of the first. */
    void check(MongoDatabase database, long deadline, ExecutorService threads) {
        try {
            if (doubtful().isEmpty() || !checking.tryLock(deadline - System.nanoTime(), NANOSECONDS)) {
                return;
            }
        } catch (InterruptedException e) {
            throw interrupted(e);
        }
        try {
            checkAtOnce(database, deadline, threads);
        } finally {
            checking.unlock();
        }
    }

    /** Pings the next connection if it has been idle, and all others if it fails. */
    void checkAtOnce(MongoDatabase database, long deadline, ExecutorService threads) {
        if (doubtful().isEmpty() || ping(database, deadline)) {
            return;
        }
        List<Map.Entry<Long, Idle>> others = doubtful();
        Callable<Boolean> ping = () -> ping(database, deadline);
        try {
            threads.invokeAll(Collections.nCopies(others.size(), ping));
        } catch (InterruptedException e) {
            throw interrupted(e);
        }
        others.forEach(pooled.entrySet()::remove); // An outage must not repeat this for every call.
    }

    private static MongoInterruptedException interrupted(InterruptedException cause) {
        Thread.currentThread().interrupt();
        return new MongoInterruptedException("interrupted", cause);
    }

    /** The pooled connections to the primary, unless one of them was used lately. */
    private List<Map.Entry<Long, Idle>> doubtful() {
        long now = System.nanoTime();
        if (pooled.values().stream()
                .anyMatch(each -> each.server().equals(primary) && now - each.since() < TRUSTED_FOR_NANOS)) {
            return List.of();
        }
        return pooled.entrySet().stream()
                .filter(each -> each.getValue().server().equals(primary))
                .toList();
    }

    private static boolean ping(MongoDatabase database, long deadline) {
        try {
            Requests.within((deadline - System.nanoTime()) / 4, database).runCommand(new Document("ping", 1));
            return true;
        } catch (MongoException e) {
            return false; // The call itself reports a failure that lasts.
        }
    }

    private void add(ConnectionId id) {
        pooled.put(id.getLocalValue(), new Idle(id.getServerId(), System.nanoTime()));
    }

    @Override
    public void connectionReady(ConnectionReadyEvent event) {
        add(event.getConnectionId());
    }

    @Override
    public void connectionCheckedIn(ConnectionCheckedInEvent event) {
        add(event.getConnectionId());
    }

    @Override
    public void connectionCheckedOut(ConnectionCheckedOutEvent event) {
        primary = event.getConnectionId().getServerId();
        pooled.remove(event.getConnectionId().getLocalValue());
    }

    @Override
    public void connectionClosed(ConnectionClosedEvent event) {
        pooled.remove(event.getConnectionId().getLocalValue());
    }
}
