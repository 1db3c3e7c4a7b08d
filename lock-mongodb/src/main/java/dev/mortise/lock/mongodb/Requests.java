package dev.mortise.lock.mongodb;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import com.mongodb.MongoClientSettings;
import com.mongodb.MongoException;
import com.mongodb.MongoSecurityException;
import com.mongodb.MongoServerException;
import com.mongodb.MongoWriteConcernException;
import com.mongodb.ReadConcern;
import com.mongodb.ReadPreference;
import com.mongodb.WriteConcern;
import com.mongodb.client.MongoDatabase;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Claim;
import java.time.Duration;
import java.util.Set;
import java.util.function.Function;

/** Sends requests with the settings that locks need, and translates the driver's exceptions. Thread-safe. */
final class Requests {
    /** The server's codes for a timeout, an election, a shutdown, a write conflict and an overload. */
    private static final Set<Integer> TRANSIENT =
            Set.of(6, 7, 50, 89, 91, 112, 189, 262, 462, 9001, 10107, 11000, 11600, 11602, 13435, 13436);

    private static final int UNAUTHORIZED = 13;

    /** The application's client, or one that the backend owns. */
    interface Client {
        MongoDatabase database();

        /** Called after a refused login. Returns whether {@link #database()} now has another password. */
        default boolean hasNewerLogin(MongoDatabase refused) {
            return false;
        }

        default void close() {}
    }

    private final String store;
    private final Client client;
    private final long budget;
    private volatile boolean closed;

    Requests(String store, Client client, Duration callTimeout) {
        this.store = store;
        this.client = client;
        budget = callTimeout.toNanos() / 10 * 9; // The rest is for scheduling delays.
    }

    /** The deadline of a call that starts now, by {@link System#nanoTime()}. */
    long deadline() {
        return System.nanoTime() + budget;
    }

    <T> T send(String operation, long deadline, Function<MongoDatabase, T> request) {
        if (closed) {
            throw LockStoreException.permanentFailure(store, operation + ": closed", "open a new client", false, null);
        }
        // The driver refuses to work on an interrupted thread, which must still be able to release its lock.
        boolean interrupted = Thread.interrupted();
        MongoDatabase database = client.database();
        try {
            return request.apply(database.withWriteConcern(WriteConcern.MAJORITY.withJournal(true))
                    .withReadPreference(ReadPreference.primary())
                    .withReadConcern(ReadConcern.LOCAL)
                    .withCodecRegistry(MongoClientSettings.getDefaultCodecRegistry())
                    // Zero would mean no limit.
                    .withTimeout(Math.max(1, NANOSECONDS.toMillis(deadline - System.nanoTime())), MILLISECONDS));
        } catch (MongoException | IllegalStateException e) { // The second reports a closed client.
            throw failure(operation + ": " + brief(e), database, e);
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /** Any failure may follow an attempt that took effect, because the driver retries writes. */
    private LockStoreException failure(String tried, MongoDatabase database, RuntimeException e) {
        int code = e instanceof MongoServerException response ? response.getCode() : 0;
        if ((e instanceof MongoSecurityException || code == UNAUTHORIZED) && !client.hasNewerLogin(database)) {
            return LockStoreException.permanentFailure(
                    store, tried, "check the login, its authSource, and that it has the role readWrite", true, e);
        }
        if (e instanceof MongoServerException
                && !(e instanceof MongoWriteConcernException || code == UNAUTHORIZED || TRANSIENT.contains(code))) {
            return LockStoreException.permanentFailure(store, tried, "see the server's log", true, e);
        }
        return LockStoreException.transientFailure(
                store,
                tried,
                "check the address, replicaSet and call-timeout, and that a majority of the members runs",
                true,
                e);
    }

    static String brief(Exception e) {
        String text = Claim.printable(String.valueOf(e.getMessage()))
                .replaceFirst("^Timed out while waiting for a server .*?cluster state is", "found no primary in");
        return text.length() <= 2000 ? text : text.substring(0, 2000);
    }

    void close() {
        closed = true;
        client.close();
    }

    @Override
    public String toString() {
        return store;
    }
}
