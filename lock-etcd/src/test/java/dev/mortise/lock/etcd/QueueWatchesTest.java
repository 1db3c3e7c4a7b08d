package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.etcd.QueueWatches.Place;
import dev.mortise.lock.etcd.internal.transport.Entry;
import dev.mortise.lock.etcd.internal.transport.KeyWatch;
import dev.mortise.lock.internal.Deadline;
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
    private final QueueWatches lines = new QueueWatches((keys, to) -> {
        Watch watch = new Watch(to);
        watches.add(watch);
        watch.watching.begin();
        return watch.watching;
    });

    /** A fake watch whose events the test supplies. */
    private static final class Watch {
        final KeyWatch.Departures to;
        boolean closed;
        final KeyWatch watching = new KeyWatch(any -> closed = true);

        Watch(KeyWatch.Departures to) {
            this.to = to;
        }

        void gone(String owner, long revision) {
            to.gone(KEYS.of(owner), revision);
        }
    }

    private Place join() {
        return lines.join(KEYS, OWN);
    }

    /** The queue as the acquire's response showed it, nearest claim first. */
    private static QueueView line(long revision, String... before) {
        return new QueueView(
                Stream.of(before)
                        .map(owner -> new Entry(KEYS.of(owner), "1:30", 1, 2))
                        .toList(),
                revision);
    }

    private static boolean isTurn(Place place) throws InterruptedException {
        return place.await(Deadline.after(Duration.ZERO));
    }

    @Test
    void itIsTheTurnWhenAllWhoWereAheadHaveGone() throws Exception {
        Place place = join();
        watches.get(0).to.begun(10);
        assertThat(place.follows(line(10, "c", "b", "a"))).isTrue();
        // A waiter in the middle gives up.
        watches.get(0).gone("b", 11);
        watches.get(0).gone("a", 12);
        watches.get(0).gone("stranger", 13);
        assertThat(isTurn(place)).isFalse();
        watches.get(0).gone("c", 14);
        assertThat(isTurn(place)).isTrue();
    }

    /** The acquire ran at revision 20, but its response arrives after the events. */
    @Test
    void whoWentBeforeTheAnswerIsRemembered() throws Exception {
        Place first = join();
        watches.get(0).to.begun(10);
        first.close();
        watches.get(0).gone("a", 21);
        watches.get(0).gone("b", 22);
        Place place = join();
        assertThat(watches).hasSize(1);
        assertThat(place.follows(line(20, "b", "a"))).isTrue();
        assertThat(isTurn(place)).isTrue();
    }

    /** A lagging server reports an old deletion of a key that has since been recreated and is ahead. */
    @Test
    void whatWentBeforeTheEnteringDoesNotCount() throws Exception {
        Place place = join();
        watches.get(0).to.begun(10);
        watches.get(0).gone("a", 15);
        assertThat(place.follows(line(20, "a"))).isTrue();
        watches.get(0).gone("a", 16);
        watches.get(0).gone("own", 17);
        assertThat(isTurn(place)).isFalse();
        watches.get(0).gone("a", 21);
        assertThat(isTurn(place)).isTrue();
    }

    @Test
    void whoIsNotInTheLineAnyMoreHasNoTurn() throws Exception {
        Place place = join();
        watches.get(0).to.begun(10);
        assertThat(place.follows(line(20, "a"))).isTrue();
        watches.get(0).gone("own", 21);
        watches.get(0).gone("a", 22);
        // The result is final, so the call returns without waiting for the deadline.
        assertThat(place.await(Deadline.after(Duration.ofDays(1)))).isFalse();
    }

    @Test
    void aWatchThatBeganLaterMayHaveMissedSomebody() throws Exception {
        Place place = join();
        assertThat(place.follows(line(20, "a"))).as("not begun").isFalse();
        watches.get(0).to.begun(21);
        assertThat(place.follows(line(20, "a"))).isFalse();
        watches.get(0).gone("a", 22);
        assertThat(isTurn(place)).isFalse();
        assertThat(place.follows(line(21, "a"))).as("looked at again").isTrue();
        assertThat(isTurn(place)).isTrue();
    }

    @Test
    void moreHaveGoneThanAreRemembered() throws Exception {
        Place place = join();
        watches.get(0).to.begun(10);
        watches.get(0).gone("a", 21);
        for (int i = 0; i < 100; i++) {
            watches.get(0).gone("other-" + i, 22 + i);
        }
        assertThat(place.follows(line(20, "a"))).isFalse();
        assertThat(place.follows(line(121, "b"))).isTrue();
        assertThat(isTurn(place)).isFalse();
    }

    /** The watch ends before it has begun, and then another one ends during the wait. */
    @Test
    void aWatchThatEndsLetsNobodyInAndNobodyWait() throws Exception {
        Place place = join();
        watches.get(0).to.over();
        assertThat(place.follows(line(20, "a"))).isFalse();
        place.close();

        Place second = join();
        assertThat(watches).as("another one").hasSize(2);
        watches.get(1).to.begun(10);
        assertThat(second.follows(line(20, "b", "a"))).isTrue();
        watches.get(1).gone("b", 21);
        watches.get(1).to.over();
        assertThat(second.await(Deadline.after(Duration.ofDays(1)))).isFalse();
        watches.get(1).gone("a", 22);
        assertThat(isTurn(second)).isFalse();
    }

    @Test
    void allOfOneNameShareAWatchWhichStaysForTheNext() {
        Place first = join();
        Place second = join();
        lines.leave(KEYS);
        first.close();
        lines.leave(KEYS);
        assertThat(watches).hasSize(1);
        assertThat(watches.get(0).closed).as("somebody waits").isFalse();
        second.close();
        join().close();
        assertThat(watches).hasSize(1);
        lines.leave(KEYS);
        assertThat(watches.get(0).closed).isTrue();
        join();
        assertThat(watches).hasSize(2);
    }

    @Test
    void fewAreKeptForNobody() {
        Place busy = join();
        for (int i = 0; i < 100; i++) {
            lines.join(StoredLayout.of("mortise", "name-" + i), OWN).close();
        }
        assertThat(watches).hasSize(101);
        assertThat(watches.stream().filter(watch -> !watch.closed)).hasSize(16);
        assertThat(watches.get(0).closed).isFalse();
        busy.close();
    }
}
