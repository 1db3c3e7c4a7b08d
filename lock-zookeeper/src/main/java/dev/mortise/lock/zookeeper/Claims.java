package dev.mortise.lock.zookeeper;

import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.spi.Claim;
import java.util.Collection;
import java.util.Collections;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/** This client's claims, by owner. Thread-safe. */
final class Claims {
    private final Map<String, ClaimState> entries = new ConcurrentHashMap<>();

    private final Settings settings;

    Claims(Settings settings) {
        this.settings = settings;
    }

    @Nullable
    ClaimState get(String owner) {
        return entries.get(owner);
    }

    Collection<ClaimState> all() {
        return Collections.unmodifiableCollection(entries.values());
    }

    ClaimState beginAcquire(Claim claim) {
        ClaimState state = new ClaimState(claim, settings.paths());
        ClaimState known = entries.putIfAbsent(claim.owner(), state);
        if (known != null) {
            try {
                known.resumeAcquire();
            } catch (StoreFailure e) {
                throw settings.failed("acquire", claim.name(), e);
            }
            state = known;
        }
        return state;
    }

    /** Ends an acquire. A node that a failed acquire leaves behind is deleted within one lease. */
    void endAcquire(ClaimState state, long leaseNanos, boolean succeeded) {
        synchronized (state) {
            state.endAcquire(succeeded, settings.context().nanoTime() + leaseNanos);
            if (state.session() == null || entries.get(state.claim().owner()) != state) {
                drop(state);
            }
        }
    }

    /** Forgets a claim that has no node. */
    void drop(ClaimState state) {
        synchronized (state) {
            entries.remove(state.claim().owner(), state);
            state.leaveSession();
        }
    }

    void clear() {
        entries.clear();
    }
}
