package dev.mortise.lock.jdbc;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.jdbc.AdvisoryDialect.Kept;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Renewal;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.RejectedExecutionException;

/**
 * Renews advisory claims in parallel, each on its own session. A claim that has lost its session renews its row over
 * another, and retakes the advisory lock if it is free.
 */
final class AdvisoryRenewalBatch {
    /** Renewals of one call that run at once. */
    private static final int RENEWING = 16;

    private final AdvisoryDialect dialect;
    private final BackendContext context;
    private final AdvisorySessions sessions;
    private final Claims claims;

    AdvisoryRenewalBatch(AdvisoryDialect dialect, BackendContext context, AdvisorySessions sessions, Claims claims) {
        this.dialect = dialect;
        this.context = context;
        this.sessions = sessions;
        this.claims = claims;
    }

    Renewal renew(Collection<Grant> grants) {
        Deadline end = sessions.callEnd();
        Map<Grant, Kept> answers = new ConcurrentHashMap<>();
        Map<Grant, Long> sinces = new ConcurrentHashMap<>();
        Queue<LockStoreException> failures = new ConcurrentLinkedQueue<>();
        // Removes duplicates.
        Map<String, Grant> asked = new LinkedHashMap<>();
        grants.forEach(grant -> asked.put(grant.name() + "\0" + grant.owner() + "\0" + grant.token(), grant));
        Queue<Grant> waiting = new ConcurrentLinkedQueue<>(asked.values());
        Runnable work = () -> {
            for (Grant grant = waiting.poll(); grant != null; grant = waiting.poll()) {
                try {
                    renewOne(grant, end, answers, sinces);
                } catch (LockStoreException e) {
                    failures.add(e);
                }
            }
        };
        if (asked.size() == 1) {
            work.run();
        } else {
            together(work, Math.min(RENEWING, asked.size()), end);
        }
        List<Grant> live = new ArrayList<>();
        List<Grant> ended = new ArrayList<>();
        for (Grant grant : asked.values()) {
            Kept kept = answers.get(grant);
            if (kept != null && kept.lease() == 0) {
                ended.add(grant);
            } else if (kept != null && kept.lease() > 0) {
                live.add(grant.renewed(Duration.ofMillis(kept.lease()), Objects.requireNonNull(sinces.get(grant))));
            }
        }
        LockStoreException failure = failures.peek();
        if (failure != null && live.isEmpty() && ended.isEmpty()) {
            throw failure;
        }
        return Renewal.of(live, ended);
    }

    /** Runs the work on several threads, and waits until the deadline. Unfinished work continues. */
    private void together(Runnable work, int width, Deadline end) {
        List<CompletableFuture<?>> all = new ArrayList<>();
        for (int i = 0; i < width; i++) {
            try {
                all.add(CompletableFuture.runAsync(work, sessions.threads()));
            } catch (RejectedExecutionException e) {
                throw Failures.closed(dialect, "renew");
            }
        }
        try (Deadline wait = Deadline.uninterruptible(Duration.ofNanos(end.left()))) {
            wait.await(CompletableFuture.allOf(all.toArray(CompletableFuture[]::new)));
        } catch (ExecutionException | InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    private void renewOne(Grant grant, Deadline end, Map<Grant, Kept> answers, Map<Grant, Long> sinces) {
        String name = StoredLayout.encode(grant.name());
        ClaimState state = claims.get(grant.claim());
        if (state != null && end.awaitUninterruptibly(state.turn()::tryLock)) {
            try {
                if (state.isGranted() && state.token() == grant.token()) {
                    Kept kept = renew(state, dialect.key(name), grant, end);
                    if (kept.lease() == 0) {
                        claims.leave(grant.claim(), state);
                    }
                    sinces.put(grant, state.since());
                    answers.put(grant, kept);
                    return;
                }
            } finally {
                state.turn().unlock();
            }
        }
        // The claim has no local state, so its row alone decides.
        sessions.uninterrupted("renew " + name, true, end, session -> {
            sinces.put(grant, context.nanoTime());
            answers.put(grant, renewRow(session, grant));
            return true;
        });
    }

    private Kept renewRow(AdvisorySession session, Grant grant) throws SQLException {
        Dialect.Query query = dialect.renew(List.of(grant));
        List<Long> leases = session.db()
                .query(
                        query.sql(),
                        r -> Math.max(0, r.getLong(4)),
                        query.parameters().toArray());
        boolean ended = dialect.silenceMeansEnded();
        Dialect.Query whether = leases.isEmpty() && !ended ? dialect.ended(List.of(grant)) : null;
        if (whether != null) {
            ended = !session.db()
                    .query(whether.sql(), r -> true, whether.parameters().toArray())
                    .isEmpty();
        }
        return new Kept(leases.isEmpty() ? ended ? 0 : Kept.UNKNOWN : leases.get(0), false);
    }

    /** Requires the claim's turn. Records a confirmed renewal, and throws if every attempt failed. */
    Kept renew(ClaimState state, Object key, Grant grant, Deadline end) {
        String tried = "renew " + StoredLayout.encode(grant.name());
        long lease = Math.max(1, grant.lease().toMillis());
        SQLException last = null;
        int silent = 0;
        long nap = AdvisorySessions.FIRST_NAP;
        do {
            AdvisorySession session = state.session();
            boolean own = session != null;
            boolean known = false;
            Kept kept = new Kept(Kept.UNKNOWN, false);
            try {
                sessions.requireOpen(tried);
                if (session == null) {
                    session = sessions.borrow(lease, end);
                }
                state.uses(session);
                sessions.limit(session, end);
                long since = context.nanoTime();
                kept = own ? dialect.renew(session.db(), key, grant) : renewRow(session, grant);
                known = kept.lease() != Kept.UNKNOWN;
                if (kept.lease() > 0) {
                    state.confirmed(since, kept.lease(), dialect.guarantees());
                }
                if (own) {
                    if (kept.lease() == 0 || !kept.had()) {
                        // The session has only one of key and row.
                        state.setSession(null);
                        sessions.discard(session);
                    }
                } else if (kept.lease() > 0 && dialect.tryLock(session.db(), key)) {
                    state.setSession(session);
                } else {
                    sessions.giveBack(state, session);
                }
                if (known || ++silent > 1) {
                    // The row is locked, usually for a commit. One retry, then the result is unknown.
                    return kept;
                }
            } catch (SQLException e) {
                last = e;
                // A lock timeout leaves the session and its key intact.
                if (!own || !dialect.isBusy(e) || dialect.isBroken(e)) {
                    state.setSession(null);
                    sessions.discard(session);
                }
                if (known) {
                    return kept;
                }
            } finally {
                state.uses(null);
            }
            end.pauseUninterruptibly(nap);
            nap = Math.min(2 * nap, AdvisorySessions.LONGEST_NAP);
        } while (end.left() > Math.min(dialect.leastNanos(), sessions.callNanos() / 2));
        if (last != null) {
            throw Failures.of(dialect, tried, last, true);
        }
        return new Kept(Kept.UNKNOWN, false);
    }
}
