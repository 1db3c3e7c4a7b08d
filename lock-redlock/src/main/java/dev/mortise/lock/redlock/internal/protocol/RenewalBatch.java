package dev.mortise.lock.redlock.internal.protocol;

import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.redlock.internal.protocol.Node.Kept;
import dev.mortise.lock.redlock.internal.protocol.Node.Renewed;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Renews claims at all servers. A claim is live if a majority renews it, and ended if a majority no longer can. */
public final class RenewalBatch {
    private final Quorum quorum;
    private final ServerHealth health;
    private final Regain regain;

    RenewalBatch(Quorum quorum, ServerHealth health, Regain regain) {
        this.quorum = quorum;
        this.health = health;
        this.regain = regain;
    }

    /** What is known of a claim after a renewal. */
    public enum State {
        LIVE,
        ENDED,
        UNKNOWN
    }

    /**
     * The result of a renewal: the ticker's reading from which the leases count, and the states in the order of the
     * claims.
     */
    public record Result(long since, List<State> states) {}

    /**
     * Renews these claims at all servers at once.
     *
     * @param deadlines each claim's deadline, as a reading of the ticker; a confirmation after it does not make the
     *     claim live
     */
    CompletableFuture<Result> renew(List<Kept> kept, long[] deadlines) {
        CompletableFuture<Result> result = new CompletableFuture<>();
        long since = quorum.now();
        Confirmations votes = new Confirmations(quorum, kept.size());
        quorum.gather(null, node -> renewAt(node, kept, since), new Quorum.Counting<Renewed>() {
            @Override
            public void on(int node, Renewed response) {
                votes.add(response);
            }

            @Override
            public boolean decided() {
                return votes.areAllDecided();
            }

            @Override
            public void end(int responses, @Nullable StoreFailure noMajority) {
                List<State> states = new ArrayList<>(kept.size());
                boolean known = false;
                long now = quorum.now();
                for (int i = 0; i < kept.size(); i++) {
                    State state = votes.isConfirmed(i) && now - deadlines[i] < 0
                            ? State.LIVE
                            : votes.isDenied(i) ? State.ENDED : State.UNKNOWN;
                    known |= state != State.UNKNOWN;
                    states.add(state);
                }
                if (!known && noMajority != null) {
                    result.completeExceptionally(noMajority);
                } else {
                    result.complete(new Result(since, states));
                }
            }
        });
        return result;
    }

    /** Renews at one server. Handles lost state and missing keys even if the response arrives after the decision. */
    private CompletableFuture<Renewed> renewAt(int node, List<Kept> kept, long since) {
        return quorum.node(node).renew(kept).thenApply(response -> {
            String lossId = response.lossId();
            if (lossId != null) {
                health.lost(node, lossId);
            }
            for (int i = 0; i < response.live().size(); i++) {
                if (!response.live().get(i)) {
                    regain.missing(node, kept.get(i), since);
                }
            }
            return response;
        });
    }
}
