package dev.mortise.lock.zookeeper;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher;

/**
 * Those before a claim in the queue, as far as its watches tell. Nobody comes before it later, so when all of them are gone it is
 * first.
 *
 * <p>Where few are before it, each is watched, and the own node first of all. A server tells of removals in their order, and before
 * anything that it answers later: so when the last of them is told of, and the own node's is not, the own node was the first at that
 * moment, and need not be looked for. Where a connection broke in between, the order is lost, and the queue is read. For any thread.
 */
final class Predecessors implements Watcher {
    /** So many are watched, each by itself. Of more the last one is, so that a release does not wake them all. */
    static final int FEW = 3;

    /** Done when it is to be looked who is before the own node now, or {@link #isSure} knows. */
    final CompletableFuture<Void> come = new CompletableFuture<>();

    private final String own;
    private final List<String> paths;
    private final Set<String> left;
    private boolean doubt;

    /**
     * Before any watch.
     *
     * @param own the path of the own node
     * @param paths of those before it that are watched
     * @param all whether nobody else is before it
     */
    Predecessors(String own, List<String> paths, boolean all) {
        this.own = own;
        this.paths = List.copyOf(paths);
        left = new HashSet<>(paths);
        doubt = !all;
    }

    /** What is watched, in this order. */
    List<String> watched() {
        if (doubt) {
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
            // Broken connections are nobody's end: the library watches on over the next one.
            doubt();
        } else {
            gone(event.getPath());
        }
    }

    synchronized void doubt() {
        doubt = true;
    }

    void gone(String path) {
        boolean over;
        synchronized (this) {
            left.remove(path);
            doubt |= path.equals(own);
            over = left.isEmpty() || path.equals(own);
        }
        if (over) {
            come.complete(null);
        }
    }

    /** A read found the node gone. If no event has reported that, one was lost, and others may have been. */
    void missing(String path) {
        synchronized (this) {
            doubt |= left.contains(path);
        }
        gone(path);
    }

    /** Those that nobody told of yet. */
    synchronized List<String> left() {
        return List.copyOf(left);
    }

    /** Whether the own node is the first for certain. */
    synchronized boolean isSure() {
        return !doubt && left.isEmpty();
    }
}
