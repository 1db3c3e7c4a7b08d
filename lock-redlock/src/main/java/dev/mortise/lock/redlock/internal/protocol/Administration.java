package dev.mortise.lock.redlock.internal.protocol;

import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.redlock.internal.protocol.Node.Admission;
import dev.mortise.lock.redlock.internal.protocol.Node.ServerState;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;

/** The operator's commands. Each completes with the names of the servers that it admitted, and may be repeated. */
final class Administration {
    private final Quorum quorum;
    private final Bootstrap bootstrap;
    private final Membership membership;
    private final Recovery recovery;

    Administration(Quorum quorum, Bootstrap bootstrap, Membership membership, Recovery recovery) {
        this.quorum = quorum;
        this.bootstrap = bootstrap;
        this.membership = membership;
        this.recovery = recovery;
    }

    /**
     * Lets every server without state vote at once. A lock that was held within the last longest lease can then get a
     * second holder, with a larger token.
     */
    CompletableFuture<List<String>> initialise() {
        return administer(survey -> {
            if (survey.isListed() || survey.lost() == 0) {
                return membership
                        .reconcile(survey)
                        .thenCompose(x -> bootstrap.admit(survey, Admission.AT_ONCE, survey.generation()));
            }
            return membership
                    .beginGeneration(survey)
                    .thenCompose(x -> bootstrap.admit(survey, Admission.AT_ONCE, survey.nextGeneration()));
        });
    }

    /** Makes this client's list the membership. Its empty servers vote one longest lease later. */
    CompletableFuture<List<String>> replace() {
        return administer(this::replace);
    }

    /** Refuses a longer list as well: its new servers would vote while clients with the recorded list still run. */
    private CompletableFuture<List<String>> administer(Function<Survey, CompletableFuture<List<String>>> step) {
        return quorum.survey()
                .thenCompose(survey -> survey.recordedSize() == quorum.size()
                        ? bootstrap.withTerms(survey, step)
                        : CompletableFuture.failedFuture(Membership.wrongSize(survey)));
    }

    private CompletableFuture<List<String>> replace(Survey survey) {
        if (survey.responses() < quorum.size()) {
            return refuse(survey, "all servers of the new list must respond", "start them, and try again");
        }
        CompletableFuture<?> recorded;
        if (survey.isListed()) {
            recorded = membership.reconcile(survey);
        } else if (survey.members() < quorum.readers()) {
            return refuse(survey, "a majority of the new list must be members", "replace fewer servers at a time");
        } else if (survey.strays() > 0) {
            return refuse(
                    survey,
                    "a new server has lock state from elsewhere",
                    "if no other deployment uses it, run DEL " + Node.STATE_KEY + " there, and try again");
        } else {
            recorded = survey.lost() == 0 ? membership.reconcile(survey) : membership.beginGeneration(survey);
        }
        List<Integer> empty = survey.nodes(ServerState::lost);
        return recorded.thenCompose(x -> CompletableFuture.allOf(empty.stream()
                        .map(node -> recovery.sighted(node, survey.lossId(node)))
                        .toArray(CompletableFuture<?>[]::new)))
                .thenCompose(x -> quorum.survey())
                .thenCompose(after -> after.members() == quorum.size()
                        ? CompletableFuture.completedFuture(empty.stream()
                                .map(node -> quorum.node(node).name())
                                .toList())
                        : refuse(
                                after,
                                "not all servers are members yet",
                                after.strays() == 0
                                        ? "run the command again"
                                        : "run the command again; if that fails too, first run DEL " + Node.STATE_KEY
                                                + " at the new server"));
    }

    private static CompletableFuture<List<String>> refuse(Survey survey, String what, String advice) {
        return CompletableFuture.failedFuture(survey.failure(StoreFailure.Kind.OTHER, what, advice));
    }
}
