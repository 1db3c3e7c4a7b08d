package dev.mortise.lock.redlock;

import static dev.mortise.lock.redlock.Quorum.MILLI;

import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.redlock.Node.Answer;
import dev.mortise.lock.redlock.Node.Proposal;
import dev.mortise.lock.redlock.Node.Vote;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * One attempt by one owner: proposes a token in rounds until a majority grants or refuses it. Callbacks may arrive on
 * any thread.
 */
final class Acquisition {
    /** How often an attempt proposes, with a larger token each time, while others have the lock at some servers. */
    static final int ROUNDS = 4;

    private final Quorum quorum;
    private final TokenSource tokens;
    private final ServerHealth health;
    private final Widening widening;
    private final PendingReleases pending;

    /**
     * Fails with {@link StoreFailure}, or with {@link CancellationException} if abandoned. After {@link StoreFailure} the
     * caller releases, if it may have taken effect: until then the same owner may be asked for again. In all other
     * cases but a grant the owner is burnt.
     */
    private final CompletableFuture<Outcome> outcome = new CompletableFuture<>();

    private final String name;
    private final String owner;
    private final long leaseMillis;

    /** The ticker before the first send. The lease counts from here, whatever round is granted. */
    private final long sent;

    /** The longest time after {@link #sent} at which a grant still counts. */
    private final long cap;

    private final long budget;

    /** Where the preferred majority starts in the shared order of servers. */
    private final int first;

    // Guarded by this object.
    private int round;
    private long token;
    private @Nullable Proposal proposal;

    /** Whether all are asked. */
    private boolean wide;

    /** The last round in which each was asked. */
    private final int[] asked;

    /** The number of threads that are sending. A decision waits for them, so that no release precedes its proposal. */
    private int sending;

    private @Nullable Runnable afterwards;

    private final @Nullable Vote[] votes;
    private final @Nullable String[] silent;
    private final boolean[] accepted;
    private final int[] unanswered;
    private boolean done;
    private Runnable disarm = () -> {};

    Acquisition(
            Quorum quorum,
            TokenSource tokens,
            ServerHealth health,
            Widening widening,
            PendingReleases pending,
            String name,
            String owner,
            long leaseMillis,
            long budget,
            boolean wide) {
        this.quorum = quorum;
        this.tokens = tokens;
        this.health = health;
        this.widening = widening;
        this.pending = pending;
        asked = new int[quorum.size()];
        votes = new Vote[quorum.size()];
        silent = new String[quorum.size()];
        accepted = new boolean[quorum.size()];
        unanswered = new int[quorum.size()];
        this.first = Math.floorMod(name.hashCode(), quorum.size());
        this.wide = wide;
        this.name = name;
        this.owner = owner;
        this.leaseMillis = leaseMillis;
        this.sent = quorum.now();
        this.cap = Math.min(quorum.terms().attemptMillis() * MILLI, leaseMillis * MILLI - Quorum.margin(leaseMillis));
        this.budget = Math.min(budget, cap);
    }

    void start() {
        round(1, true);
    }

    CompletableFuture<Outcome> outcome() {
        return outcome;
    }

    private void round(int number, boolean byTheClock) {
        TokenSource.Choice choice = byTheClock ? tokens.first() : tokens.next();
        long left = budget - (quorum.now() - sent);
        synchronized (this) {
            if (done) {
                return;
            }
            round = number;
            token = choice.token();
            for (int i = 0; i < quorum.size(); i++) {
                votes[i] = null;
                silent[i] = null;
            }
        }
        if (choice.token() <= 0 || choice.token() >= TokenSource.TOKENS_END) {
            run(fail("tokens have reached " + choice.token(), "the clock of a server or client was years ahead"));
            return;
        }
        boolean all;
        synchronized (this) {
            proposal = new Proposal(
                    name, owner, choice.token(), leaseMillis, number > 1, choice.aheadMicros(), quorum.terms());
            all = wide;
        }
        if (all) {
            arm(Math.min(quorum.nodeTimeout(), left), () -> timeUp(number));
        } else {
            arm(Math.min(Widening.MOMENT, left), () -> late(number));
        }
        ask(number, all);
    }

    private void arm(long nanos, Runnable work) {
        Runnable timer = quorum.after(nanos, work);
        synchronized (this) {
            disarm = timer;
        }
    }

    /** Sends the proposal to a majority, or to all, where it has not been sent in this round. */
    private void ask(int number, boolean all) {
        synchronized (this) {
            sending++;
        }
        for (int i = 0; i < (all ? quorum.size() : quorum.majority()); i++) {
            int node = quorum.inSharedOrder(first + i);
            Proposal its;
            synchronized (this) {
                its = proposal;
                if (done || round != number || its == null) {
                    break;
                }
                if (asked[node] == number) {
                    continue;
                }
                asked[node] = number;
                unanswered[node]++;
            }
            quorum.then(quorum.node(node).propose(its), (vote, failure) -> answered(number, node, vote, failure));
        }
        Runnable what = null;
        synchronized (this) {
            sending--;
            if (sending == 0) {
                what = afterwards;
                afterwards = null;
            }
        }
        run(what);
    }

    /** A majority is not enough, or may not be: asks the others, too. */
    private void widen(int number) {
        synchronized (this) {
            if (done || round != number || wide) {
                return;
            }
            wide = true;
            disarm.run();
        }
        arm(Math.max(0, Math.min(quorum.nodeTimeout(), budget - (quorum.now() - sent))), () -> timeUp(number));
        ask(number, true);
    }

    private void late(int number) {
        synchronized (this) {
            if (done || round != number) {
                return;
            }
            for (int i = 0; i < quorum.size(); i++) {
                if (asked[i] == number && votes[i] == null) {
                    health.doubt(i, true);
                }
            }
        }
        widen(number);
    }

    private void answered(int number, int node, @Nullable Vote vote, @Nullable Throwable failure) {
        if (vote != null) {
            health.learn(node, vote);
        }
        boolean voted = vote != null && vote.answer().votes();
        health.doubt(node, !voted);
        if (vote == null || !voted || vote.answer() == Answer.MINE) {
            // An existing claim may be on all servers, and must be extended and released there.
            widen(number);
        }
        Runnable what;
        synchronized (this) {
            boolean yes = vote != null && (vote.answer() == Answer.OK || vote.answer() == Answer.MINE);
            accepted[node] |= yes;
            if (vote != null || !Failures.mayHaveTakenEffect(failure)) {
                unanswered[node]--;
            }
            if (done || round != number || votes[node] != null || silent[node] != null) {
                return;
            }
            votes[node] = vote;
            silent[node] = vote == null ? Failures.why(failure) : null;
            what = decide();
            if (what == null && !wide && !waits()) {
                what = () -> stuck(number);
            }
        }
        run(what);
    }

    /** Widens a round that is undecided although all its servers have responded. */
    private void stuck(int number) {
        synchronized (this) {
            if (waits()) {
                return;
            }
        }
        widen(number);
    }

    private void timeUp(int number) {
        Runnable what;
        synchronized (this) {
            if (done || round != number) {
                return;
            }
            for (int i = 0; i < quorum.size(); i++) {
                if (votes[i] == null && silent[i] == null) {
                    silent[i] = quorum.noAnswer();
                }
            }
            what = decide();
        }
        run(what);
    }

    /** Whether a response is outstanding. Requires the monitor. */
    private boolean waits() {
        for (int i = 0; i < quorum.size(); i++) {
            if (asked[i] == round && votes[i] == null && silent[i] == null) {
                return true;
            }
        }
        return false;
    }

    private void run(@Nullable Runnable what) {
        synchronized (this) {
            if (what == null) {
                return;
            }
            if (sending > 0) {
                afterwards = what; // Replaces an earlier decision, which had fewer votes.
                return;
            }
        }
        what.run();
    }

    /** Counts the votes, and returns the next action, or null if more votes are needed. Requires the monitor. */
    private @Nullable Runnable decide() {
        int ok = 0;
        int mine = 0;
        int mostMine = 0;
        long mineToken = 0;
        int held = 0;
        int behind = 0;
        int left = 0;
        Map<Long, Integer> mineTokens = new HashMap<>(4);
        for (int i = 0; i < quorum.size(); i++) {
            Vote vote = votes[i];
            if (vote == null) {
                left += silent[i] == null ? 1 : 0;
                continue;
            }
            switch (vote.answer()) {
                case OK -> ok++;
                case MINE -> {
                    mine++;
                    int same = mineTokens.merge(vote.fence(), 1, Integer::sum);
                    if (same > mostMine) {
                        mostMine = same;
                        mineToken = vote.fence();
                    }
                }
                case HELD -> held++;
                case STALE, TOO_FAR -> behind++;
                case NOT_READY, NO_MEMORY, OTHER_TERMS -> {}
            }
        }
        if (mostMine >= quorum.majority()) {
            return grant(mineToken);
        }
        if (mine > 0) {
            // A claim of this owner that a majority no longer has. No second token for it.
            return mostMine + left >= quorum.majority()
                    ? null
                    : fail("only a minority still has the claim of " + owner, "acquire with a new owner");
        }
        if (ok >= quorum.majority()) {
            return grant(token);
        }
        if (ok + left >= quorum.majority()) {
            return null;
        }
        // Without a holder, the token was only too small, so more rounds are allowed.
        boolean more = round < (held == 0 ? 3 * ROUNDS : ROUNDS) && quorum.now() - sent < budget;
        if (more && ok + behind >= quorum.majority()) {
            int number = round + 1;
            boolean byTheClock = !tooFar();
            disarm.run();
            return () -> round(number, byTheClock);
        }
        if (more && ok + behind + left >= quorum.majority()) {
            return null;
        }
        int voters = ok + held + behind;
        if (voters >= quorum.majority() && held == 0 && tooFar()) {
            return fail(
                    "a majority finds the token proposed too far ahead of its clock",
                    "compare the clocks of servers and clients");
        }
        if (voters >= quorum.majority()) {
            // Without a holder, either rivals won every round, or the time ran out.
            return held > 0 || quorum.now() - sent < budget
                    ? refuse()
                    : fail(
                            "nobody was found to hold it, and no token was agreed on in time",
                            "find out why the servers or this client are slow");
        }
        return voters + left >= quorum.majority()
                ? null
                : fail(
                        voters + left == quorum.size() ? "no majority" : "no majority can vote",
                        "see each server's answer");
    }

    private boolean tooFar() {
        for (Vote vote : votes) {
            if (vote != null && vote.answer() == Answer.TOO_FAR) {
                return true;
            }
        }
        return false;
    }

    private @Nullable Runnable grant(long granted) {
        if (quorum.now() - sent >= cap) {
            return fail("a majority agreed, but too late to count on", "find out why the servers are slow");
        }
        return end(() -> {
            tokens.see(granted);
            if (proposal != null && granted == token && Quorum.spared(asked) > 0) {
                widening.keep(proposal, asked, sent);
            } else {
                widening.everywhere(owner);
            }
            outcome.complete(new Outcome.Granted(granted, sent));
        });
    }

    private Runnable refuse() {
        Outcome held = new Outcome.Held(rest());
        return giveBack(() -> {
            widening.look(asked);
            outcome.complete(held);
        });
    }

    private Runnable fail(String why, String advice) {
        StringJoiner answers = new StringJoiner("; ", why + " (", ")");
        boolean may = false;
        int refusing = 0;
        synchronized (this) {
            for (int i = 0; i < quorum.size(); i++) {
                answers.add(quorum.node(i).name() + ": " + described(votes[i], silent[i]));
                may |= accepted[i] || unanswered[i] > 0;
                Vote vote = votes[i];
                if (vote == null ? Failures.isPermanent(silent[i]) : vote.answer() == Answer.OTHER_TERMS) {
                    refusing++;
                }
            }
        }
        if (may) {
            widening.everywhere(owner);
        }
        StoreFailure failure =
                new StoreFailure(Failures.kind(refusing, quorum.size()), answers.toString(), advice, may, null);
        return end(() -> outcome.completeExceptionally(failure));
    }

    private Runnable end(Runnable then) {
        synchronized (this) {
            done = true;
            disarm.run();
        }
        return then;
    }

    /** When enough servers will be free for somebody else to get a majority. */
    private long rest() {
        long[] rests = new long[quorum.size()];
        int known = 0;
        for (Vote vote : votes) {
            if (vote != null && vote.answer() == Answer.HELD && vote.restMillis() >= 0) {
                rests[known++] = vote.restMillis();
            } else if (vote != null && (vote.answer() == Answer.OK || vote.answer() == Answer.STALE)) {
                rests[known++] = 0;
            }
        }
        if (known < quorum.majority()) {
            return -1;
        }
        Arrays.sort(rests, 0, known);
        return rests[quorum.majority() - 1];
    }

    /**
     * Ends the attempt, and releases at every server that has or may get the key. Waits for those that accepted it.
     */
    private Runnable giveBack(Runnable then) {
        boolean[] release = new boolean[quorum.size()];
        boolean[] await = new boolean[quorum.size()];
        synchronized (this) {
            done = true;
            disarm.run();
            for (int i = 0; i < quorum.size(); i++) {
                release[i] = accepted[i] || unanswered[i] > 0;
                await[i] = accepted[i];
            }
        }
        return () -> {
            AtomicBoolean once = new AtomicBoolean();
            Runnable end = () -> {
                if (once.compareAndSet(false, true)) {
                    then.run();
                }
            };
            List<CompletableFuture<?>> awaited = new ArrayList<>();
            for (int i = 0; i < quorum.size(); i++) {
                if (release[i]) {
                    CompletableFuture<Boolean> released = pending.releaseAt(i, name, owner);
                    if (await[i]) {
                        awaited.add(released);
                    }
                }
            }
            if (awaited.isEmpty()) {
                end.run();
                return;
            }
            Runnable timer = quorum.after(quorum.nodeTimeout(), end);
            quorum.all(awaited, () -> {
                timer.run();
                end.run();
            });
        };
    }

    /** Cancels the attempt and releases its keys. Does nothing after a decision. */
    void abandon() {
        Runnable what;
        synchronized (this) {
            if (done) {
                return;
            }
            what = giveBack(() -> outcome.completeExceptionally(new CancellationException("abandoned")));
        }
        run(what);
    }

    private String described(@Nullable Vote vote, @Nullable String why) {
        if (vote == null) {
            return why == null ? "not asked" : why;
        }
        return switch (vote.answer()) {
            case OK -> "agreed";
            case MINE -> "has token " + vote.fence() + " of this owner";
            case HELD -> "held by another";
            case STALE -> "knows token " + vote.fence();
            case TOO_FAR -> "finds the token too far ahead";
            case NOT_READY -> "votes again in " + vote.restMillis() + " ms, after it had lost its memory";
            case NO_MEMORY -> "has lost its memory";
            case OTHER_TERMS -> "is of a deployment with " + vote.detail() + ", not " + quorum.terms();
        };
    }
}
