package dev.mortise.lock.etcd;

import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.spi.Attempt;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** Waits until a {@link QueueEntry} is first, and keeps its lease alive meanwhile. */
final class QueueWait {
    private static final long TROUBLE_PAUSE = TimeUnit.MILLISECONDS.toNanos(50);

    /** The longest back-off while the store is unavailable. */
    private static final long LONGEST_PAUSE = TimeUnit.SECONDS.toNanos(1);

    private final Settings settings;
    private final Wire wire;
    private final Claims claims;
    private final LineWatches lines;
    private final QueueEntry entry;

    QueueWait(Settings settings, Wire wire, Claims claims, LineWatches lines, QueueEntry entry) {
        this.settings = settings;
        this.wire = wire;
        this.claims = claims;
        this.lines = lines;
        this.entry = entry;
    }

    /** Returns a grant, or leaves the queue and returns "held" when the patience ends. */
    Attempt run(Wire.Line entered, Wire.Entry ahead, Deadline whole) throws StoreFailure, InterruptedException {
        Attempt followed = follow(entered, whole);
        return followed != null ? followed : await(ahead, whole);
    }

    /**
     * Waits near the head of the queue, with a shared watch on all its keys. When every key ahead is deleted, the lock
     * is granted without another request.
     *
     * @return null if {@link #await} must take over
     */
    private @Nullable Attempt follow(Wire.Line entered, Deadline whole) throws StoreFailure, InterruptedException {
        Wire.Entry next = entered.ahead();
        if (next == null || claims.get(next.key()) != null) {
            return null; // A local release reports the queue sooner.
        }
        Attempt attempt = null;
        if (entered.revision() != 0) {
            try (LineWatches.Place place = lines.join(entry.keys(), entry.key())) {
                attempt = place == null ? null : follow(entered, place, whole);
            } catch (StoreFailure e) {
                if (!e.isUnavailable()) {
                    throw e;
                }
            }
        }
        if (attempt == null) {
            // In a long queue, a watch on all keys would notify every client of every delete.
            lines.leave(entry.keys());
        }
        return attempt;
    }

    private @Nullable Attempt follow(Wire.Line entered, LineWatches.Place place, Deadline whole)
            throws StoreFailure, InterruptedException {
        Deadline patience = whole.part(whole.left() - settings.budget().toNanos());
        if (!place.begun(settings.step(patience))) {
            return null;
        }
        Wire.Line line = entered;
        if (!place.follows(line)) {
            // A key may have been deleted before the watch began.
            line = entry.look(false, settings.step(patience));
            boolean lost =
                    line.own() == null || line.own().created() != entry.state().created();
            if (lost || (line.ahead() != null && !place.follows(line))) {
                return null;
            }
        }
        // Bounded, because only a new watch reveals that the stream has gone silent.
        long longest = Math.min(untilBeat(), settings.budget().toNanos());
        return line.ahead() == null || place.await(patience.part(longest))
                ? entry.granted(entry.state().created(), settings.step(whole))
                : null;
    }

    private Attempt await(Wire.Entry first, Deadline whole) throws StoreFailure, InterruptedException {
        Wire.Entry ahead = first;
        // The last call budget of the deadline is reserved for leaving the queue.
        Deadline patience = whole.part(whole.left() - settings.budget().toNanos());
        long troubled = 0;
        long pause = TROUBLE_PAUSE;
        while (true) {
            if (patience.isOver()) {
                return entry.giveUp(whole);
            }
            try (Wire.Watching watch = wire.watch(ahead.key())) {
                boolean begun = watch.begun(settings.step(patience));
                boolean told = false;
                while (true) {
                    if (patience.isOver()) {
                        return entry.giveUp(whole);
                    }
                    if (wire.isClosed()) {
                        throw StoreFailure.closed();
                    }
                    Wire.Line line = entry.passed(ahead, settings.step(patience));
                    if (line == null) {
                        line = entry.look(told, settings.step(patience));
                    }
                    troubled = 0;
                    Wire.Entry own = line.own();
                    if (own == null || own.created() != entry.state().created()) {
                        // The lease expired or the key was deleted: rejoin at the end of the queue.
                        line = entry.again(settings.step(patience));
                        own = line.own();
                    }
                    if (own != null && line.ahead() == null) {
                        Attempt granted = entry.granted(own.created(), settings.step(patience));
                        if (granted != null) {
                            return granted;
                        }
                        break; // The claim has ended too; the next round recreates it.
                    }
                    Wire.Entry now = line.ahead();
                    if (now != null && !now.key().equals(ahead.key())) {
                        ahead = now;
                        break;
                    }
                    if (watch.isBroken()) {
                        patience.pause(pause);
                        pause = Math.min(LONGEST_PAUSE, pause * 2);
                        break;
                    }
                    if (!begun) {
                        // The stream is slow but alive. Read the queue again once the watch has begun.
                        begun = watch.begun(settings.step(patience));
                        continue;
                    }
                    pause = TROUBLE_PAUSE;
                    if (told) {
                        break; // A watch fires once, and the key ahead was recreated.
                    }
                    told = watch.await(patience.part(untilBeat()));
                }
            } catch (StoreFailure e) {
                long now = System.nanoTime();
                if (patience.isOver()) {
                    return entry.giveUp(whole);
                }
                if (troubled == 0) {
                    troubled = now;
                }
                // Keep retrying while the key may still exist.
                if (!e.isUnavailable()
                        || now - troubled
                                > Math.max(settings.budget().toNanos(), TimeUnit.SECONDS.toNanos(entry.seconds()))
                        || now - troubled > Nanos.of(settings.context().outageTolerance())
                        || entry.state().isUnsure()) {
                    throw e;
                }
                patience.pause(pause);
                pause = Math.min(LONGEST_PAUSE, pause * 2);
            }
        }
    }

    /** The time until the next keep-alive. It also bounds the delay from a lost watch event. */
    private long untilBeat() {
        LeasePool.Lease lease = entry.state().lease();
        return lease == null
                ? 0
                : Math.max(
                        TROUBLE_PAUSE,
                        lease.nanos() / 3 - lease.age(settings.context().nanoTime()));
    }
}
