package dev.mortise.lock.jdbc;

import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.spi.Claim;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** This client's advisory claims, and the limits on how many may hold a session or wait at the server. Thread-safe. */
final class Claims {
    /** How many acquires may wait in the server's queue. Others poll. */
    static final int WAITING = 8;

    /** One for each claim and each wait; the sessions of claims are no more than these. */
    private final Semaphore permits;

    private final Semaphore queue = new Semaphore(WAITING);

    /** The claims that this client has, or is about to. */
    private final Map<Claim, ClaimState> states = new ConcurrentHashMap<>();

    private final AdvisoryDialect dialect;
    private final AdvisorySessions sessions;
    private final int limit;

    Claims(AdvisoryDialect dialect, AdvisorySessions sessions, int limit) {
        this.dialect = dialect;
        this.sessions = sessions;
        this.limit = limit;
        permits = new Semaphore(limit, true);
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

    /** Reserves a session for the claim, or throws at the end of the patience. */
    void admit(ClaimState state, Deadline patient, String tried) throws InterruptedException {
        if (state.hasPermit()) {
            return;
        }
        // A moment at least: others may be about to give theirs back.
        long wait = Math.max(patient.left(), sessions.callNanos() / 4);
        if (!permits.tryAcquire(0, TimeUnit.NANOSECONDS)) {
            for (Deadline until = Deadline.after(wait); ; ) {
                long left = until.left();
                dropExpired();
                if (permits.tryAcquire(Math.min(left, AdvisorySessions.LONGEST_NAP), TimeUnit.NANOSECONDS)) {
                    break;
                }
                sessions.requireOpen(tried);
                if (left <= 0) {
                    throw Failures.timeout(
                            dialect,
                            tried,
                            "all " + limit + " sessions of this client have a lock or wait for one",
                            "raise the option sessions, and max_connections of the server with it; for many or long"
                                    + " holds take strategy=table, which needs no session for each",
                            false);
                }
            }
        }
        state.setPermit(true);
    }

    /** Forgets the claim and frees its session. Requires its turn. */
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
            if (state.turn().tryLock()) {
                try {
                    if (state.hasExpired()) {
                        leave(claim, state);
                    }
                } finally {
                    state.turn().unlock();
                }
            }
        });
    }
}
