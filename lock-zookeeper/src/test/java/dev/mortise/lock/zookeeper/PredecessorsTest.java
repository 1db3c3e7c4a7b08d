package dev.mortise.lock.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher.Event.EventType;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.junit.jupiter.api.Test;

/** Tests when the watch events prove that a claim is first. */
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
        two.gone("/a"); // The node was already gone when its watch was set.
        assertThat(two.come).isDone();
        assertThat(two.isSure()).isTrue();
    }

    /** The woken waiter may check only after the nodes ahead are gone too, and must still have doubts. */
    @Test
    void notWithoutItsOwnNode() {
        removed(two, "/own");
        assertThat(two.come).isDone();
        removed(two, "/a");
        removed(two, "/b");
        assertThat(two.isSure()).isFalse();
    }

    /** After a reconnection, events can arrive in any order. */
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

    /** The event for the claim's own node may have been lost too. */
    @Test
    void notAfterALostEvent() {
        two.missing("/a");
        removed(two, "/b");
        assertThat(two.come).isDone();
        assertThat(two.isSure()).isFalse();
    }
}
