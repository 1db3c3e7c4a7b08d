package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.etcd.QueueWatches.Waiter;
import dev.mortise.lock.etcd.internal.transport.Entry;
import dev.mortise.lock.etcd.internal.transport.KeyWatch;
import dev.mortise.lock.internal.concurrent.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests when a waiter becomes first, for each order of the watch events and the response to its acquire. */
@Timeout(60)
class QueueWatchesTest {
    private static final StoredLayout KEYS = StoredLayout.of("mortise", "name");
    private static final String OWN = KEYS.of("own");

    private final List<Watch> watches = new ArrayList<>();
    private final QueueWatches queues = new QueueWatches((keys, listener) -> {
        Watch watch = new Watch(listener);
        watches.add(watch);
        watch.keyWatch.begin();
        return watch.keyWatch;
    });

    /** A fake watch whose events the test supplies. */
    private static final class Watch {
        final KeyWatch.DeletionListener listener;
        boolean closed;
        final KeyWatch keyWatch = new KeyWatch(any -> closed = true);

        Watch(KeyWatch.DeletionListener listener) {
            this.listener = listener;
        }

        void deleted(String owner, long revision) {
            listener.deleted(KEYS.of(owner), revision);
        }
    }

    private Waiter join() {
        return queues.join(KEYS, OWN);
    }

    /** The queue as the acquire's response showed it, nearest claim first. */
    private static QueueView view(long revision, String... before) {
        return new QueueView(
                Stream.of(before)
                        .map(owner -> new Entry(KEYS.of(owner), "1:30", 1, 1, 2))
                        .toList(),
                revision);
    }

    private static boolean isFirst(Waiter waiter) throws InterruptedException {
        return waiter.await(Deadline.after(Duration.ZERO));
    }

    @Test
    void waiterIsFirstWhenAllKeysAheadAreDeleted() throws Exception {
        Waiter waiter = join();
        watches.get(0).listener.begun(10);
        assertThat(waiter.tracks(view(10, "c", "b", "a"))).isTrue();
        // A waiter in the middle gives up.
        watches.get(0).deleted("b", 11);
        watches.get(0).deleted("a", 12);
        watches.get(0).deleted("stranger", 13);
        assertThat(isFirst(waiter)).isFalse();
        watches.get(0).deleted("c", 14);
        assertThat(isFirst(waiter)).isTrue();
    }

    /** The acquire ran at revision 20, but its response arrives after the events. */
    @Test
    void deletionsBeforeTheResponseAreRemembered() throws Exception {
        Waiter first = join();
        watches.get(0).listener.begun(10);
        first.close();
        watches.get(0).deleted("a", 21);
        watches.get(0).deleted("b", 22);
        Waiter waiter = join();
        assertThat(watches).hasSize(1);
        assertThat(waiter.tracks(view(20, "b", "a"))).isTrue();
        assertThat(isFirst(waiter)).isTrue();
    }

    /** A lagging server reports an old deletion of a key that has since been recreated and is ahead. */
    @Test
    void deletionsBeforeTheAcquireAreIgnored() throws Exception {
        Waiter waiter = join();
        watches.get(0).listener.begun(10);
        watches.get(0).deleted("a", 15);
        assertThat(waiter.tracks(view(20, "a"))).isTrue();
        watches.get(0).deleted("a", 16);
        watches.get(0).deleted("own", 17);
        assertThat(isFirst(waiter)).isFalse();
        watches.get(0).deleted("a", 21);
        assertThat(isFirst(waiter)).isTrue();
    }

    @Test
    void waiterWhoseKeyIsDeletedIsNeverFirst() throws Exception {
        Waiter waiter = join();
        watches.get(0).listener.begun(10);
        assertThat(waiter.tracks(view(20, "a"))).isTrue();
        watches.get(0).deleted("own", 21);
        watches.get(0).deleted("a", 22);
        // The result is final, so the call returns without waiting for the deadline.
        assertThat(waiter.await(Deadline.after(Duration.ofDays(1)))).isFalse();
    }

    @Test
    void watchThatStartedLateIsNotTrusted() throws Exception {
        Waiter waiter = join();
        assertThat(waiter.tracks(view(20, "a"))).as("not begun").isFalse();
        watches.get(0).listener.begun(21);
        assertThat(waiter.tracks(view(20, "a"))).isFalse();
        watches.get(0).deleted("a", 22);
        assertThat(isFirst(waiter)).isFalse();
        assertThat(waiter.tracks(view(21, "a"))).as("looked at again").isTrue();
        assertThat(isFirst(waiter)).isTrue();
    }

    @Test
    void watchWithForgottenDeletionsIsNotTrusted() throws Exception {
        Waiter waiter = join();
        watches.get(0).listener.begun(10);
        watches.get(0).deleted("a", 21);
        for (int i = 0; i < 100; i++) {
            watches.get(0).deleted("other-" + i, 22 + i);
        }
        assertThat(waiter.tracks(view(20, "a"))).isFalse();
        assertThat(waiter.tracks(view(121, "b"))).isTrue();
        assertThat(isFirst(waiter)).isFalse();
    }

    /** The watch ends before it has begun, and then another one ends during the wait. */
    @Test
    void endedWatchWakesItsWaitersWithoutAGrant() throws Exception {
        Waiter waiter = join();
        watches.get(0).listener.ended();
        assertThat(waiter.tracks(view(20, "a"))).isFalse();
        waiter.close();

        Waiter second = join();
        assertThat(watches).as("another one").hasSize(2);
        watches.get(1).listener.begun(10);
        assertThat(second.tracks(view(20, "b", "a"))).isTrue();
        watches.get(1).deleted("b", 21);
        watches.get(1).listener.ended();
        assertThat(second.await(Deadline.after(Duration.ofDays(1)))).isFalse();
        watches.get(1).deleted("a", 22);
        assertThat(isFirst(second)).isFalse();
    }

    @Test
    void waitersOfOneNameShareAndReuseAWatch() {
        Waiter first = join();
        Waiter second = join();
        queues.leave(KEYS);
        first.close();
        queues.leave(KEYS);
        assertThat(watches).hasSize(1);
        assertThat(watches.get(0).closed).as("somebody waits").isFalse();
        second.close();
        join().close();
        assertThat(watches).hasSize(1);
        queues.leave(KEYS);
        assertThat(watches.get(0).closed).isTrue();
        join();
        assertThat(watches).hasSize(2);
    }

    @Test
    void unusedWatchesAreLimited() {
        Waiter busy = join();
        for (int i = 0; i < 100; i++) {
            queues.join(StoredLayout.of("mortise", "name-" + i), OWN).close();
        }
        assertThat(watches).hasSize(101);
        assertThat(watches.stream().filter(watch -> !watch.closed)).hasSize(16);
        assertThat(watches.get(0).closed).isFalse();
        busy.close();
    }
}
