package dev.mortise.lock.etcd.internal.transport;

import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.internal.call.StoreFailure;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicLong;

/**
 * The cluster that gave this client its first response. A wiped member can start as a cluster of its own at the same
 * address, where every lock looks free. Thread-safe.
 */
final class ClusterId {
    private final AtomicLong expected = new AtomicLong();

    /** Whether a response with this id may be used. Zero is a header that a proxy has left empty. */
    boolean accepts(long id) {
        return id == 0 || expected.compareAndSet(0, id) || expected.get() == id;
    }

    /** Fails a stage of a future, as if the server were down, if its response is from another cluster. */
    void check(long id, String server) {
        if (!accepts(id)) {
            throw new CompletionException(StoreFailure.unavailable(
                    server + ": the response is from another cluster, " + Long.toHexString(id) + " instead of "
                            + Long.toHexString(expected.get()),
                    "stop that server and add it to the cluster again; if the whole cluster was replaced, restart"
                            + " this client",
                    Effect.NONE));
        }
    }

    static StoreFailure twoClusters(String servers) {
        return new StoreFailure(servers + " belong to two clusters", "list servers of one cluster only", Effect.NONE);
    }
}
