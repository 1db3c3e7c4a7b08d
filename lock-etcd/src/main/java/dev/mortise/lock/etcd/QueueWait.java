package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.internal.transport.KeyWatch;
import dev.mortise.lock.etcd.internal.transport.Requests;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.internal.concurrent.Backoff;
import dev.mortise.lock.internal.concurrent.Deadline;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Waits until a {@link QueueEntry} is first, and keeps its lease alive meanwhile. Used by the acquiring thread only.
 */
final class QueueWait {
    private static final long FIRST_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(50);
    private static final long LONGEST_PAUSE_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** Bounds the delay from a lost watch event, whatever the lease and the call timeout. */
    private static final long LONGEST_CHECK_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(5);

    private final Backoff backoff = new Backoff(FIRST_PAUSE_NANOS, LONGEST_PAUSE_NANOS);
    private @Nullable Deadline outageEnd;
    private final Settings settings;
    private final Requests requests;
    private final QueueWatches watches;
    private final QueueEntry entry;
    private final Deadline patience;

    QueueWait(Settings settings, Requests requests, QueueWatches watches, QueueEntry entry, Deadline patience) {
        this.settings = settings;
        this.requests = requests;
        this.watches = watches;
        this.entry = entry;
        this.patience = patience;
    }

    /** Returns the last view when the claim is first or the patience ends, and null if the position was lost. */
    @Nullable
    QueueView run(QueueView entered) throws StoreFailure, InterruptedException {
        QueueView view = entered;
        boolean watchedQueue = false;
        while (view != null && !view.isFirst() && !patience.isOver()) {
            try {
                if (watchedQueue) {
                    view = watch(view);
                } else {
                    watchedQueue = true;
                    view = watchQueue(view);
                }
            } catch (StoreFailure e) {
                retryOrThrow(e);
            }
        }
        return view;
    }

    /**
     * Waits near the head of the queue, with a shared watch on all its keys. When every key ahead is deleted, the
     * claim is first without another request. Lasts one check interval at most.
     */
    private @Nullable QueueView watchQueue(QueueView entered) throws StoreFailure, InterruptedException {
        ClaimState state = entry.state();
        QueueView view = entered;
        try (QueueWatches.Waiter waiter = view.revision() == 0 ? null : watches.join(state.keys(), state.key())) {
            if (waiter != null && waiter.begun(watchLimit())) {
                boolean tracks = waiter.tracks(view);
                if (!tracks) {
                    // A key may have been deleted before the watch began.
                    view = entry.read(settings.step(patience));
                    if (view == null || view.isFirst()) {
                        return view;
                    }
                    tracks = waiter.tracks(view);
                }
                if (tracks && waiter.await(nextCheck())) {
                    return QueueView.EMPTY;
                }
            }
        }
        // In a long queue, a watch on all keys would notify every client of every delete.
        watches.leave(state.keys());
        return view;
    }

    /** Watches the nearest key ahead. Returns when another watch is needed. */
    private @Nullable QueueView watch(QueueView last) throws StoreFailure, InterruptedException {
        String key = last.nearest().key();
        int connection = requests.transport().connection();
        try (KeyWatch watch = requests.transport().watch(key)) {
            boolean begun = watch.begun(watchLimit());
            QueueView view = isStillFarBack(last) ? last : entry.read(settings.step(patience));
            outageEnd = null;
            if (view == null || view.isFirst() || !view.nearest().key().equals(key)) {
                return view;
            }
            if (!begun || watch.isBroken()) {
                backOff();
                return view;
            }
            backoff.reset();
            while (connection == requests.transport().connection()) {
                if (watch.await(nextCheck())) {
                    return entry.readAfterEvent(settings.step(patience));
                }
                if (patience.isOver() || !entry.isStillBehind(view.nearest(), settings.step(patience))) {
                    break;
                }
            }
            return view;
        }
    }

    /**
     * Whether the last view of a long queue is still usable, because its nearest key still exists. Checking that one
     * key spares the server a full read, which sorts the whole queue. Two cases return false at once, and so get the
     * full read: a short queue, where the nearest key is often gone already, and a marker as the nearest key, because
     * only the full read starts an orphan's quarantine.
     */
    private boolean isStillFarBack(QueueView last) throws StoreFailure, InterruptedException {
        return last.revision() == 0
                && !StoredLayout.isMarker(last.nearest().key())
                && entry.isStillBehind(last.nearest(), settings.step(patience));
    }

    /**
     * Pauses before a retry if the store is unavailable, and otherwise throws. The claim's key may outlast a short
     * outage, so retrying keeps the waiter's position. A waiter that still has patience also throws once the outage has
     * lasted for the outage tolerance, or for so long that the key may have expired.
     */
    private void retryOrThrow(StoreFailure failure) throws StoreFailure, InterruptedException {
        if (outageEnd == null) {
            long leaseNanos =
                    Math.max(settings.budget().toNanos(), entry.state().lease().nanos());
            outageEnd = Deadline.after(
                    Math.min(leaseNanos, Nanos.of(settings.context().outageTolerance())));
        }
        if (!failure.isUnavailable() || (outageEnd.isOver() && !patience.isOver())) {
            throw failure;
        }
        backOff();
    }

    private void backOff() throws InterruptedException {
        nextCheck().pause(backoff.next());
    }

    private Deadline watchLimit() {
        return patience.part(
                Math.min(requests.resendAfter(), entry.state().lease().nanos() / 4));
    }

    private Deadline nextCheck() {
        SharedLease lease = entry.state().lease();
        long untilKeepAlive = Math.max(FIRST_PAUSE_NANOS, lease.nanos() / 3 - lease.age(settings.now()));
        return patience.part(untilKeepAlive).part(settings.budget()).part(LONGEST_CHECK_INTERVAL_NANOS);
    }
}
