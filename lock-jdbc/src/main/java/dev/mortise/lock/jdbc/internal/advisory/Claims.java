package dev.mortise.lock.jdbc.internal.advisory;

import dev.mortise.lock.spi.Claim;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;

/** This client's claims that have a session, and the limits on how many may hold a session or wait at the server. Thread-safe. */
public final class Claims {
    /** How many acquires may wait in the server's queue. Others poll. */
    public static final int MAX_WAITERS = 8;

    /** Each claim that holds or waits with its own session needs one permit. */
    private final Semaphore permits;

    private final Semaphore queue = new Semaphore(MAX_WAITERS);

    /** The claims that this client holds or is acquiring. */
    private final Map<Claim, ClaimState> states = new ConcurrentHashMap<>();

    private final AdvisorySessions sessions;

    Claims(AdvisorySessions sessions, int limit) {
        this.sessions = sessions;
        permits = new Semaphore(limit);
    }

    @Nullable
    ClaimState get(Claim claim) {
        return states.get(claim);
    }

    ClaimState getOrCreate(Claim claim) {
        return states.computeIfAbsent(claim, any -> new ClaimState());
    }

    boolean tryStartWaiting() {
        return queue.tryAcquire();
    }

    void stopWaiting() {
        queue.release();
    }

    /** Reserves a session for the claim. Returns false if none is left. */
    boolean tryAdmit(ClaimState state) {
        if (!state.hasPermit() && permits.availablePermits() == 0) {
            dropExpired();
        }
        state.setPermit(state.hasPermit() || permits.tryAcquire());
        return state.hasPermit();
    }

    /** Forgets the claim and closes its session. Requires the claim's mutex. */
    void leave(Claim claim, ClaimState state) {
        AdvisorySession session = state.session();
        if (session != null) {
            state.setSession(null);
            sessions.discard(session);
        }
        state.ended();
        states.remove(claim, state);
        if (state.hasPermit()) {
            state.setPermit(false);
            permits.release();
        }
    }

    void dropExpired() {
        states.forEach((claim, state) -> {
            if (state.mutex().tryLock()) {
                try {
                    if (state.hasExpired()) {
                        leave(claim, state);
                    }
                } finally {
                    state.mutex().unlock();
                }
            }
        });
    }
}
