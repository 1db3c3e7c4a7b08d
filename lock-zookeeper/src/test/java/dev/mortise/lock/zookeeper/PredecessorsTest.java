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
    void firstWhenAllNodesAheadAreDeleted() {
        assertThat(two.watched()).containsExactly("/own", "/a", "/b");
        removed(two, "/b");
        assertThat(two.ready).isNotDone();
        assertThat(two.isCertainlyFirst()).isFalse();
        two.gone("/a"); // The node was already gone when its watch was set.
        assertThat(two.ready).isDone();
        assertThat(two.isCertainlyFirst()).isTrue();
    }

    /** The woken waiter may check only after the nodes ahead are gone too, and must still have doubts. */
    @Test
    void uncertainIfItsOwnNodeIsDeleted() {
        removed(two, "/own");
        assertThat(two.ready).isDone();
        removed(two, "/a");
        removed(two, "/b");
        assertThat(two.isCertainlyFirst()).isFalse();
    }

    /** After a reconnection, events can arrive in any order. */
    @Test
    void uncertainAfterAReconnection() {
        two.process(new WatchedEvent(EventType.None, KeeperState.Disconnected, null));
        removed(two, "/a");
        removed(two, "/b");
        assertThat(two.ready).isDone();
        assertThat(two.isCertainlyFirst()).isFalse();
    }

    @Test
    void uncertainIfMoreNodesAreAhead() {
        Predecessors last = new Predecessors("/own", List.of("/b"), false);
        assertThat(last.watched()).containsExactly("/b");
        removed(last, "/b");
        assertThat(last.ready).isDone();
        assertThat(last.isCertainlyFirst()).isFalse();
    }

    /** The event for the claim's own node may have been lost too. */
    @Test
    void uncertainAfterALostEvent() {
        two.missing("/a");
        removed(two, "/b");
        assertThat(two.ready).isDone();
        assertThat(two.isCertainlyFirst()).isFalse();
    }
}
