package dev.mortise.lock.etcd;

import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import java.time.Duration;

/** Acquires a lock: creates the claim's key, and waits until it is the oldest key of the name. Thread-safe. */
final class Acquisition {
    private final LineWatches lines;
    private final Settings settings;
    private final Wire wire;
    private final LeasePool pool;
    private final Claims claims;

    Acquisition(Settings settings, Wire wire, LeasePool pool, Claims claims) {
        this.settings = settings;
        this.wire = wire;
        this.pool = pool;
        this.claims = claims;
        lines = new LineWatches(wire::watch);
    }

    Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        long wait = Nanos.of(patience);
        Deadline whole =
                Deadline.after(Duration.ofNanos(wait + settings.budget().toNanos()));
        QueueEntry entry = new QueueEntry(settings, wire, pool, claims, claim);
        StoredLayout keys = entry.keys();
        ClaimState state = entry.state();
        String tried = "acquire " + keys;
        if (wait > 0) {
            claims.startWaiting(keys, state);
        }
        try {
            for (int i = 0; i < 3; i++) {
                Wire.Line line = entry.enter(wait == 0, settings.step(whole));
                Wire.Entry ahead = line.ahead();
                if (ahead != null) {
                    // Refuses an entry of another format.
                    long unused = StoredLayout.seconds(ahead.value());
                }
                if (line.own() == null) {
                    claims.forget(entry.key(), state, null, whole);
                    return QueueEntry.held(ahead);
                }
                Wire.Line passed = ahead == null || wait == 0 ? null : entry.passed(ahead, settings.step(whole));
                if (passed != null) {
                    line = passed;
                    ahead = null;
                }
                if (ahead != null) {
                    if (wait == 0) {
                        return entry.giveUp(whole);
                    }
                    return new QueueWait(settings, wire, claims, lines, entry).run(line, ahead, whole);
                }
                Attempt granted = entry.granted(line.own().created(), settings.step(whole));
                if (granted != null) {
                    return granted;
                }
            }
            throw Failures.late(wire.shown(), true, null);
        } catch (StoreFailure e) {
            if (!e.mayHaveTakenEffect() && !state.isUnsure() && state.created() == 0) {
                LeasePool.Lease lease = state.take();
                if (lease != null) {
                    pool.giveBack(lease);
                }
                claims.remove(entry.key(), state);
            }
            throw e.orEffect(state.isUnsure() || state.created() != 0).toException(wire.shown(), tried);
        } catch (InterruptedException e) {
            entry.withdraw();
            throw e;
        } finally {
            claims.stopWaiting(keys, state);
        }
    }
}
