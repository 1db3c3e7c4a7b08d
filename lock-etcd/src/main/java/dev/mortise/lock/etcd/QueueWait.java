package dev.mortise.lock.etcd;

import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.spi.Attempt;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** Waits until a {@link QueueEntry} is first, and keeps its lease alive meanwhile. */
final class QueueWait {
    private static final long TROUBLE_PAUSE = TimeUnit.MILLISECONDS.toNanos(50);

    /** Who waits comes back so late at most when the store is in trouble: many may do so at once. */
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
     * Waits where few are ahead, by a watch of the whole line that is there already, or is from now on. When all who were ahead
     * have gone it is the own turn, and nothing is asked.
     *
     * @return null if it was not to be: then {@link #await} looks for itself
     */
    private @Nullable Attempt follow(Wire.Line entered, Deadline whole) throws StoreFailure, InterruptedException {
        Wire.Entry next = entered.ahead();
        if (next == null || claims.get(next.key()) != null) {
            return null; // The release of one of this client tells more, and sooner.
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
            // Many wait, or for long: all their clients would be told of each who goes.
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
            // Somebody may have gone before the watch began.
            line = entry.look(false, settings.step(patience));
            boolean lost =
                    line.own() == null || line.own().created() != entry.state().created();
            if (lost || (line.ahead() != null && !place.follows(line))) {
                return null;
            }
        }
        // Not for longer: a watch can fall silent, which who begins another one finds out.
        long longest = Math.min(untilBeat(), settings.budget().toNanos());
        return line.ahead() == null || place.await(patience.part(longest))
                ? entry.granted(entry.state().created(), settings.step(whole))
                : null;
    }

    private Attempt await(Wire.Entry first, Deadline whole) throws StoreFailure, InterruptedException {
        Wire.Entry ahead = first;
        // What is left of the patience; the rest of the whole is for leaving.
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
                        // The own lease has ended, or somebody has removed the key: from the end of the line again.
                        line = entry.again(settings.step(patience));
                        own = line.own();
                    }
                    if (own != null && line.ahead() == null) {
                        Attempt granted = entry.granted(own.created(), settings.step(patience));
                        if (granted != null) {
                            return granted;
                        }
                        break; // What it waited for is gone, and its own place too: it enters again.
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
                        // Slow, and not silent: nothing is gained by another one. When it has begun, the line is read
                        // once more.
                        begun = watch.begun(settings.step(patience));
                        continue;
                    }
                    pause = TROUBLE_PAUSE;
                    if (told) {
                        break; // It tells once; and the key is there again, or it would not be ahead.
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
                // As long as the own place in the line may be there, the store may come back.
                if (!e.isUnavailable()
                        || now - troubled
                                > Math.max(settings.budget().toNanos(), TimeUnit.SECONDS.toNanos(entry.seconds()))
                        || entry.state().isUnsure()) {
                    throw e;
                }
                patience.pause(pause);
                pause = Math.min(LONGEST_PAUSE, pause * 2);
            }
        }
    }

    /** A third of the lease after the last proof of life; it is also how long a wake-up can be lost. */
    private long untilBeat() {
        LeasePool.Lease lease = entry.state().lease();
        return lease == null
                ? 0
                : Math.max(
                        TROUBLE_PAUSE,
                        lease.nanos() / 3 - lease.age(settings.context().nanoTime()));
    }
}
