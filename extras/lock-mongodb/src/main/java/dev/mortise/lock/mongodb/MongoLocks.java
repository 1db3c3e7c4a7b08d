package dev.mortise.lock.mongodb;

import com.mongodb.client.MongoDatabase;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;

/**
 * Creates backends over the application's own MongoDB client: {@code LockClient.builder(MongoLocks.over(database))}.
 * The backend sets its own write concern, read preference and timeout, and never closes the client.
 */
public final class MongoLocks {
    private MongoLocks() {}

    /** Returns a backend with a call timeout of three seconds, which suits leases of 12 seconds or more. */
    public static LockBackend over(MongoDatabase database) {
        return over(database, BackendContext.of(System::nanoTime, Duration.ofSeconds(3)));
    }

    /**
     * Returns a backend whose locks are in this database. Connects immediately.
     *
     * @throws dev.mortise.lock.LockStoreException if the database cannot be used
     */
    public static LockBackend over(MongoDatabase database, BackendContext context) {
        String store = "MongoDB database " + database.getName();
        Driver.requireTimeouts(store);
        MongoDatabase configured = Requests.forLocks(database);
        return new CombiningBackend(new Requests(store, () -> configured, context.callTimeout()), context).checked();
    }
}
