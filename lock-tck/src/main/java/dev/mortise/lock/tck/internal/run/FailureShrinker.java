package dev.mortise.lock.tck.internal.run;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.tck.internal.model.History.Finding;
import dev.mortise.lock.tck.internal.run.Findings.Failure;
import dev.mortise.lock.tck.internal.scenario.Scenario;
import dev.mortise.lock.tck.internal.scenario.Shrinker;
import dev.mortise.lock.tck.internal.scenario.Step;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/** Replays the {@link Shrinker}'s candidates against the store, within one time budget for the whole run. */
public final class FailureShrinker {
    /** The first failure gets this many more plays, because one play with long leases can outlast the budget. */
    private static final int EXTRA_PLAYS = 40;

    private Duration shrinking = Duration.ZERO;
    private final Settings settings;
    private final ScenarioRunner runner;

    public FailureShrinker(Settings settings, ScenarioRunner runner) {
        this.settings = settings;
        this.runner = runner;
    }

    /**
     * Shrinks a failure, exhaustively in virtual time. On a real store, where a failure may not recur, the time budget
     * ends the search, and the origin of the result then says so.
     */
    public Failure shrink(Failure failure, boolean first) throws InterruptedException {
        if (failure.scenario().steps().isEmpty()) {
            return failure;
        }
        // The shared budget keeps a run with many failures short.
        Duration most = settings.delays().shrinking(failure.byProcesses());
        Duration left = settings.delays().shrinking().minus(shrinking);
        long began = System.nanoTime();
        long until = began + (left.compareTo(most) < 0 ? left : most).toNanos();
        Search search = new Search(failure, until, first ? EXTRA_PLAYS : 0);
        long halfTime = began + (until - began) / 2;
        Shrinker.shrink(
                failure.scenario(), search::fails, () -> !settings.clock().isVirtual() && System.nanoTime() > halfTime);
        shrinking = shrinking.plus(Duration.ofNanos(System.nanoTime() - began));
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }

        Failure last = search.best;
        String mark = last.equals(failure) ? ", not shrunk" : ", not shrunk completely";
        Scenario marked = new Scenario(
                failure.scenario().origin() + (search.unfinished ? mark : ""),
                last.scenario().steps());
        return new Failure(marked, last.lease(), last.finding(), last.history(), last.byProcesses());
    }

    private final class Search {
        private final Failure failure;
        private final long until;
        private final Set<List<Step>> tried = new HashSet<>();
        private int extraPlays;
        Failure best;
        boolean unfinished;

        Search(Failure failure, long until, int extraPlays) {
            this.failure = failure;
            this.until = until;
            this.extraPlays = extraPlays;
            best = failure;
        }

        boolean fails(Scenario candidate) {
            int plays = settings.clock().isVirtual() || failure.byProcesses() ? 1 : 2;
            try {
                for (int i = 0; i < plays && mayPlay(candidate); i++) {
                    tried.add(candidate.steps());
                    Judge.Played played = runner.again(candidate, failure);
                    for (Finding finding : played.verdict().findings()) {
                        if (finding.rule() == failure.finding().rule()) {
                            best = new Failure(
                                    candidate, failure.lease(), finding, played.history(), failure.byProcesses());
                            return true;
                        }
                    }
                }
            } catch (IOException | LockStoreException e) {
                // The client processes cannot start; the failure found so far still stands.
                unfinished = true;
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
            return false;
        }

        /** After the time limit, only a new candidate gets one of the extra plays. */
        private boolean mayPlay(Scenario candidate) {
            if (settings.clock().isVirtual() || System.nanoTime() <= until) {
                return true;
            }
            if (tried.contains(candidate.steps())) {
                return false;
            }
            unfinished |= extraPlays <= 0;
            return extraPlays-- > 0;
        }
    }
}
