package dev.mortise.lock.redlock;

import static dev.mortise.lock.redlock.Quorum.MILLI;

import dev.mortise.lock.redlock.Node.Kept;
import dev.mortise.lock.redlock.Node.Proposal;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Extends a claim from the bare majority that granted it to the remaining servers, once it has lasted {@link #MOMENT}.
 * Thread-safe.
 *
 * <p>To servers and other clients this looks like a proposal whose messages to some servers were slow, which can
 * happen at any time. A claim needs no release at a server that it was never sent to.
 */
final class Widening {
    /** How long an attempt waits for the majority asked first, and a claim lives there only, in nanoseconds. */
    static final long MOMENT = 10 * MILLI;

    /** How often servers that nobody needs are looked at, at most: one may have lost its memory. */
    private static final long LOOK = 100 * MILLI;

    private static final int MOST_EVERYWHERE = 10_000;

    /** Claims that some servers have not been asked for, by owner, the oldest first. */
    private final Map<String, Narrow> narrow = new LinkedHashMap<>();

    /** Whether an alarm is set for them. */
    private boolean widening;

    /** Unreleased owners whose keys may be on any server. */
    private final Set<String> everywhere = new LinkedHashSet<>();

    /** When servers that nobody needed were last asked anything. */
    private long looked;

    private final Quorum quorum;
    private final ServerHealth health;
    private final PendingReleases pending;
    private final Regain regain;

    Widening(Quorum quorum, ServerHealth health, PendingReleases pending, Regain regain) {
        this.regain = regain;
        this.quorum = quorum;
        this.health = health;
        this.pending = pending;
        looked = quorum.now();
    }

    /** A claim that some servers were not asked for. Guarded by the enclosing object. */
    private static final class Narrow {
        private final Proposal proposal;
        private final int[] asked;
        private final long since;

        /** The others are being asked. */
        private boolean widens;

        /** Released meanwhile. */
        private boolean released;

        Narrow(Proposal proposal, int[] asked, long since) {
            this.proposal = proposal;
            this.asked = asked;
            this.since = since;
        }
    }

    /** Returns whether this owner's next proposal must go to all servers at once. */
    boolean beforeAcquire(String owner) {
        Narrow claim;
        boolean wide;
        synchronized (this) {
            claim = narrow.get(owner);
            wide = claim != null || !health.allVote() || everywhere.contains(owner);
        }
        if (claim != null) {
            widen(claim);
        }
        return wide;
    }

    void beforeRenewal(List<Kept> kept) {
        List<Narrow> unknown = new ArrayList<>();
        synchronized (this) {
            if (!narrow.isEmpty()) {
                for (Kept each : kept) {
                    Narrow claim = narrow.get(each.owner());
                    if (claim != null) {
                        unknown.add(claim);
                    }
                }
            }
        }
        unknown.forEach(this::widen);
    }

    /** Returns 0 for each server that never saw the claim, or null if any server may have it. */
    int @Nullable [] beforeRelease(String owner) {
        Narrow claim;
        synchronized (this) {
            everywhere.remove(owner);
            claim = narrow.get(owner);
            if (claim != null && claim.widens) {
                claim.released = true; // The widening thread releases it after its proposals.
            } else if (claim != null) {
                narrow.remove(owner);
            }
        }
        return claim == null ? null : claim.asked;
    }

    /** Takes note of a grant whose proposal did not go to all: they get it in a moment, so that a minority may die. */
    void keep(Proposal proposal, int[] asked, long since) {
        synchronized (this) {
            if (everywhere.contains(proposal.owner())) {
                return;
            }
            narrow.put(proposal.owner(), new Narrow(proposal, asked, since));
            if (widening) {
                return;
            }
            widening = true;
        }
        Runnable unused = quorum.after(MOMENT, this::widenAll);
    }

    /** Records that the owner's keys may be on any server. Dropping the oldest entry can leave a key for one lease. */
    synchronized void everywhere(String owner) {
        everywhere.add(owner);
        if (everywhere.size() > MOST_EVERYWHERE) {
            everywhere.remove(everywhere.iterator().next());
        }
    }

    /** Those that have lived for a moment. */
    private void widenAll() {
        List<Narrow> old = new ArrayList<>();
        long next = -1;
        long now = quorum.now();
        synchronized (this) {
            for (Narrow each : narrow.values()) {
                long age = now - each.since;
                if (age < MOMENT) {
                    next = MOMENT - age;
                    break;
                }
                old.add(each);
            }
            widening = next >= 0;
        }
        old.forEach(this::widen);
        if (next >= 0) {
            Runnable unused = quorum.after(next, this::widenAll);
        }
    }

    /**
     * Sends the very same proposal to those who have not got it. Whatever they answer, the grant stands; one that refuses
     * is left to {@link Regain}.
     */
    private void widen(Narrow claim) {
        Proposal proposal = claim.proposal;
        String owner = proposal.owner();
        synchronized (this) {
            if (narrow.get(owner) != claim || claim.widens) {
                return;
            }
            long lease = proposal.leaseMillis();
            if (quorum.isClosed() || quorum.now() - claim.since >= lease * MILLI - Quorum.margin(lease)) {
                narrow.remove(owner); // Nobody counts on it any more.
                return;
            }
            claim.widens = true;
            looked = quorum.now();
        }
        for (int i = 0; i < quorum.size(); i++) {
            if (claim.asked[i] == 0) {
                int node = i;
                quorum.then(quorum.node(i).propose(proposal), (vote, failure) -> {
                    if (vote != null) {
                        health.learn(node, vote);
                        if (vote.answer().lacksKey()) {
                            regain.missing(node, proposal.kept(proposal.token()), claim.since);
                        }
                    }
                    health.doubt(node, vote == null || !vote.answer().votes());
                });
            }
        }
        synchronized (this) {
            narrow.remove(owner);
            if (!claim.released) {
                everywhere(owner);
                return;
            }
        }
        for (int i = 0; i < quorum.size(); i++) {
            if (claim.asked[i] == 0) {
                CompletableFuture<Boolean> unused = pending.releaseAt(i, proposal.name(), owner);
            }
        }
    }

    /** Occasionally polls the servers that were not asked, whose outage or data loss would otherwise go unnoticed. */
    void look(int[] asked) {
        if (Quorum.spared(asked) == 0) {
            return;
        }
        long now = quorum.now();
        synchronized (this) {
            if (now - looked < LOOK) {
                return;
            }
            looked = now;
        }
        for (int i = 0; i < quorum.size(); i++) {
            if (asked[i] == 0) {
                int node = i;
                quorum.then(
                        quorum.node(i).memory(quorum.addresses()), (memory, failure) -> health.looked(node, memory));
            }
        }
    }
}
