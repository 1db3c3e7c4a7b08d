package dev.mortise.lock.jdbc;

import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.AfterEach;

/** Tests that each have their own store, which the subclass opens, and their own threads. */
abstract class StoreSuite<S extends TestStore> {
    final ExecutorService threads = Executors.newCachedThreadPool();
    S store;

    @AfterEach
    void closeStore() throws Exception {
        threads.shutdownNow();
        store.close();
    }
}
