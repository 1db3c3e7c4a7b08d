package dev.mortise.lock.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher.Event.EventType;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.junit.jupiter.api.Test;

/** When it is a claim's turn for certain, by what it was told. */
class PredecessorsTest {
    private final Predecessors two = new Predecessors("/own", List.of("/a", "/b"), true);

    private static void removed(Predecessors ahead, String path) {
        ahead.process(new WatchedEvent(EventType.NodeDeleted, KeeperState.SyncConnected, path));
    }

    @Test
    void whenAllHaveGone() {
        assertThat(two.watched()).containsExactly("/own", "/a", "/b");
        removed(two, "/b");
        assertThat(two.come).isNotDone();
        assertThat(two.isSure()).isFalse();
        two.gone("/a"); // It was not there when it was to be watched.
        assertThat(two.come).isDone();
        assertThat(two.isSure()).isTrue();
    }

    /** Whoever is woken may look only when the others have gone, too. */
    @Test
    void notWithoutItsOwnNode() {
        removed(two, "/own");
        assertThat(two.come).isDone();
        removed(two, "/a");
        removed(two, "/b");
        assertThat(two.isSure()).isFalse();
    }

    /** Events of a new connection are in any order. */
    @Test
    void notWithAnotherConnection() {
        two.process(new WatchedEvent(EventType.None, KeeperState.Disconnected, null));
        removed(two, "/a");
        removed(two, "/b");
        assertThat(two.come).isDone();
        assertThat(two.isSure()).isFalse();
    }

    @Test
    void notWhereMoreAreBefore() {
        Predecessors last = new Predecessors("/own", List.of("/b"), false);
        assertThat(last.watched()).containsExactly("/b");
        removed(last, "/b");
        assertThat(last.come).isDone();
        assertThat(last.isSure()).isFalse();
    }

    /** The event for the own node may have been lost too. */
    @Test
    void notAfterALostEvent() {
        two.missing("/a");
        removed(two, "/b");
        assertThat(two.come).isDone();
        assertThat(two.isSure()).isFalse();
    }
}
