package dev.mortise.lock.zookeeper;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher;

/**
 * Tracks the nodes ahead of a claim through watches. No node can appear ahead later, so the claim is first when all of
 * them are gone.
 *
 * <p>If few nodes are ahead, the claim's own node is watched first, and then each of them. A server reports deletes in
 * order, and before any later response. So if all nodes ahead are reported deleted and the claim's own node is not, the
 * claim was first at that moment, and the queue need not be read. A broken connection loses this order, and the queue
 * must then be read. Thread-safe.
 */
final class Predecessors implements Watcher {
    /**
     * Up to this many nodes ahead are all watched. With more, only the nearest is, so that a release wakes few waiters.
     */
    static final int MAX_WATCHED = 3;

    /** Completes when the watched nodes or the claim's own node are gone. The waiter then checks {@link #isCertainlyFirst}. */
    final CompletableFuture<Void> ready = new CompletableFuture<>();

    private final String own;
    private final List<String> paths;
    private final Set<String> left;
    private boolean uncertain;

    /**
     * Creates the tracker without setting any watch.
     *
     * @param own the path of the claim's own node
     * @param paths the paths of the nodes ahead to watch
     * @param all whether these are all the nodes ahead
     */
    Predecessors(String own, List<String> paths, boolean all) {
        this.own = own;
        this.paths = List.copyOf(paths);
        left = new HashSet<>(paths);
        uncertain = !all;
    }

    /** Returns the paths to watch, in the order in which the watches must be set. */
    List<String> watched() {
        if (uncertain) {
            return paths;
        }
        List<String> all = new ArrayList<>();
        all.add(own);
        all.addAll(paths);
        return all;
    }

    @Override
    public void process(WatchedEvent event) {
        if (event.getType() == Event.EventType.None) {
            // A change of the connection deletes no node, and the client restores the watches, but the order of events
            // is no longer certain.
            setUncertain();
        } else {
            gone(event.getPath());
        }
    }

    synchronized void setUncertain() {
        uncertain = true;
    }

    void gone(String path) {
        boolean over;
        synchronized (this) {
            left.remove(path);
            uncertain |= path.equals(own);
            over = left.isEmpty() || path.equals(own);
        }
        if (over) {
            ready.complete(null);
        }
    }

    /**
     * Records that a periodic read found a watched node gone. If no watch event has reported that, the event was lost.
     * Other events may have been lost too, so the waiter must read the queue before it takes the lock.
     */
    void missing(String path) {
        synchronized (this) {
            uncertain |= left.contains(path);
        }
        gone(path);
    }

    /** Returns the watched nodes ahead that are not known to be deleted. */
    synchronized List<String> left() {
        return List.copyOf(left);
    }

    /** Whether the claim's node is certainly first. */
    synchronized boolean isCertainlyFirst() {
        return !uncertain && left.isEmpty();
    }
}
