package dev.mortise.lock.redlock;

import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.redlock.Node.Kept;
import dev.mortise.lock.redlock.Node.Renewed;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Renews claims at all servers. A claim is live if a majority renews it, and ended if a majority no longer can. */
final class RenewalBatch {
    private final Quorum quorum;
    private final Recovery recovery;
    private final Widening widening;

    RenewalBatch(Quorum quorum, Recovery recovery, Widening widening) {
        this.quorum = quorum;
        this.recovery = recovery;
        this.widening = widening;
    }

    /** What is known of a claim after a renewal. */
    enum State {
        LIVE,
        ENDED,
        UNKNOWN
    }

    /** The answer to a renewal: states in the order of the claims, and the reading of the ticker that leases count from. */
    record Result(long since, List<State> states) {}

    /**
     * Renews these claims with one call to each server.
     *
     * @param deadlines of each claim, as readings of the ticker; one that is answered later is not revived
     */
    CompletableFuture<Result> renew(List<Kept> kept, long[] deadlines) {
        CompletableFuture<Result> result = new CompletableFuture<>();
        // A server that never saw the claim would vote that it has ended.
        widening.beforeRenewal(kept);
        long since = quorum.now();
        int[] yes = new int[kept.size()];
        int[] no = new int[kept.size()];
        quorum.gather(null, node -> quorum.node(node).renew(kept), new Quorum.Counting<Renewed>() {
            @Override
            public void on(int node, Renewed answer) {
                String mark = answer.mark();
                if (mark != null) {
                    // The server may still have the keys and rejoin, so this is no vote.
                    recovery.sighted(node, mark);
                    return;
                }
                for (int i = 0; i < yes.length; i++) {
                    if (answer.live().get(i)) {
                        yes[i]++;
                    } else {
                        no[i]++;
                    }
                }
            }

            @Override
            public boolean decided() {
                for (int i = 0; i < yes.length; i++) {
                    if (yes[i] < quorum.majority() && no[i] <= quorum.size() - quorum.majority()) {
                        return false;
                    }
                }
                return true;
            }

            @Override
            public void end(int answers, @Nullable StoreFailure silence) {
                List<State> states = new ArrayList<>(yes.length);
                boolean known = false;
                long now = quorum.now();
                for (int i = 0; i < yes.length; i++) {
                    State state = yes[i] >= quorum.majority() && now - deadlines[i] < 0
                            ? State.LIVE
                            : no[i] > quorum.size() - quorum.majority() ? State.ENDED : State.UNKNOWN;
                    known |= state != State.UNKNOWN;
                    states.add(state);
                }
                if (!known && silence != null) {
                    result.completeExceptionally(silence);
                } else {
                    result.complete(new Result(since, states));
                }
            }
        });
        return result;
    }
}
