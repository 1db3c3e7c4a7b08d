package dev.mortise.lock.redlock.internal.protocol;

import static dev.mortise.lock.redlock.internal.protocol.Quorum.MILLI;

import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.redlock.internal.protocol.Node.Admission;
import dev.mortise.lock.redlock.internal.protocol.Node.ServerState;
import dev.mortise.lock.redlock.internal.protocol.Node.Terms;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;

/**
 * Checks a deployment when a client connects. Restores the deployment if too few servers have valid state for a
 * {@link Recovery}, as is the case in a new one. Thread-safe.
 */
final class Bootstrap {
    /** How many times to start over because a server was slow or another client changed the servers. */
    private static final int RETRIES = 3;

    /** How long a connect waits for the remaining servers, to notice one that has lost its state. */
    private static final long GRACE_NANOS = 50 * MILLI;

    /** How often a waiting client checks whether another client has restored the deployment. */
    private static final long RECHECK_NANOS = 1000 * MILLI;

    private final AtomicBoolean restoring = new AtomicBoolean();
    private final Quorum quorum;
    private final TokenSource tokens;
    private final ServerHealth health;
    private final Membership membership;
    private final boolean termsGiven;

    Bootstrap(Quorum quorum, TokenSource tokens, ServerHealth health, Membership membership, boolean termsGiven) {
        this.quorum = quorum;
        this.tokens = tokens;
        this.health = health;
        this.membership = membership;
        this.termsGiven = termsGiven;
    }

    /** Completes when a read quorum has valid state, which can take one longest lease. */
    CompletableFuture<Void> start() {
        return start(RETRIES);
    }

    /** Runs {@link #start()} in the background, for a client that is already connected. Logs a failure. */
    void restoreInBackground() {
        if (quorum.isClosed() || !restoring.compareAndSet(false, true)) {
            return;
        }
        quorum.then(start(), (done, failure) -> {
            restoring.set(false);
            if (failure != null && !quorum.isClosed()) {
                quorum.log("not restored: " + Failures.why(failure));
            }
        });
    }

    private CompletableFuture<Void> start(int retries) {
        return read().thenCompose(found -> withTerms(
                found,
                survey -> membership
                        .reconcile(survey)
                        .thenCompose(changed -> changed && !isUsable(survey) && retries > 0
                                ? start(retries - 1)
                                : proceed(survey, retries))));
    }

    private CompletableFuture<Survey> read() {
        return quorum.survey(-1, this::isUsable, GRACE_NANOS);
    }

    private boolean isUsable(Survey survey) {
        return survey.members() >= quorum.readers();
    }

    private CompletableFuture<Void> proceed(Survey survey, int retries) {
        if (survey.high() > 0) {
            tokens.see(survey.high());
        }
        for (int i = 0; i < quorum.size(); i++) {
            health.onState(i, survey.state(i));
        }
        if (isUsable(survey)) {
            return CompletableFuture.completedFuture(null);
        }
        if (retries == 0 || quorum.isClosed()) {
            return CompletableFuture.failedFuture(tooFew(survey));
        }
        if (!survey.isRestorable()) {
            return quorum.later(quorum.nodeTimeout()).thenCompose(x -> start(retries - 1));
        }
        long longest = quorum.terms().longestMillis();
        long age = survey.ageOfLastLoss() * 1000;
        long wait = Math.max(quorum.settling(), longest * MILLI + Quorum.margin(longest) - age);
        quorum.log(shortage(survey) + ", as in a new deployment or after restarts. Locks may still be held, so locking"
                + " begins in " + wait / MILLI + " ms");
        return restore(survey, quorum.now() + wait).thenCompose(x -> start(retries - 1));
    }

    /**
     * Gives the servers without state a floor from the clocks. Unchanged loss ids prove that every grant which no
     * member knows of is at least one longest lease old, so the clocks have passed its token.
     *
     * <p>All these servers record the generation before any of them joins. Otherwise clients with different lists could
     * each take some of them, and complete two majorities.
     */
    private CompletableFuture<?> restore(Survey first, long due) {
        return quorum.later(Math.min(RECHECK_NANOS, due - quorum.now())).thenCompose(x -> {
            boolean waited = quorum.now() - due >= 0;
            return read().thenCompose(survey -> {
                boolean complete = survey.responses() == quorum.size();
                boolean unchanged = survey.hasSameLossIds(first) && survey.isRestorable();
                if (quorum.isClosed() || isUsable(survey) || (!unchanged && (complete || waited))) {
                    return CompletableFuture.completedFuture(false);
                }
                if (!waited) {
                    return restore(first, due).thenApply(done -> true);
                }
                long generation = survey.isListed() ? survey.generation() : survey.nextGeneration();
                return admit(survey, Admission.NOT_YET, generation)
                        .thenCompose(recorded -> recorded.size() == survey.lost()
                                ? admit(survey, survey.admission(), generation).thenApply(names -> true)
                                : CompletableFuture.completedFuture(false));
            });
        });
    }

    /** Joins every server without state, with a floor from the clocks. Returns the names of those that accepted. */
    CompletableFuture<List<String>> admit(Survey survey, Admission admission, long generation) {
        long floor = survey.floorByClock();
        return quorum.agreeing(
                survey.nodes(ServerState::lost),
                node -> quorum.node(node)
                        .join(survey.lossId(node), quorum.terms(), floor, admission, membership.roster(generation)));
    }

    /** Adopts the stored terms and continues, or fails if there is no majority, the list is too short or the terms conflict. */
    <T> CompletableFuture<T> withTerms(Survey survey, Function<Survey, CompletableFuture<T>> next) {
        Terms stored = survey.terms();
        StoreFailure failure = null;
        if (survey.responses() < quorum.majority()) {
            failure = survey.failure(
                    StoreFailure.Kind.UNAVAILABLE,
                    survey.responses() + " of " + quorum.size() + " servers answered, no majority",
                    "check that the servers run and can be reached");
        } else if (stored == null && survey.members() > 0) {
            failure = survey.failure(
                    StoreFailure.Kind.OTHER,
                    "the servers' lock state has an unsupported format",
                    "use the version of Mortise that wrote it");
        } else if (survey.recordedSize() > quorum.size()) {
            failure = Membership.wrongSize(survey);
        } else if (stored != null && termsGiven && !stored.equals(quorum.terms())) {
            failure = survey.failure(
                    StoreFailure.Kind.OTHER,
                    "this client is configured for " + quorum.terms() + ", but the deployment uses " + stored,
                    "configure all clients alike, or leave these options out");
        } else if (stored != null) {
            quorum.adoptTerms(stored);
        }
        return failure == null ? next.apply(survey) : CompletableFuture.failedFuture(failure);
    }

    private StoreFailure tooFew(Survey survey) {
        if (survey.strays() > 0) {
            return survey.failure(
                    StoreFailure.Kind.OTHER,
                    "the servers belong to different deployments",
                    "list the servers of one deployment only; after a replacement, use the new list and run: mortise replace URI");
        }
        if (!survey.isListed() && (survey.members() > 0 || (survey.generation() > 0 && survey.isComplete()))) {
            return survey.failure(
                    StoreFailure.Kind.OTHER,
                    shortage(survey) + ", and these addresses are not the recorded members",
                    "correct the addresses; if the other members are permanently lost, stop all lock"
                            + " holders and run: mortise init URI");
        }
        return survey.failure(
                StoreFailure.Kind.TEMPORARY,
                shortage(survey) + ", and restoring it needs all servers",
                "start the missing servers, or stop all lock holders and run: mortise init URI");
    }

    private String shortage(Survey survey) {
        return survey.members() + " of " + quorum.size() + " servers have valid lock state";
    }
}
