package dev.mortise.lock.redlock.internal.protocol;

import dev.mortise.lock.internal.call.StoreFailure;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Removes a claim from every server. */
final class Release {
    private final Quorum quorum;
    private final PendingReleases pending;
    private final Regain regain;

    Release(Quorum quorum, PendingReleases pending, Regain regain) {
        this.regain = regain;
        this.quorum = quorum;
        this.pending = pending;
    }

    /**
     * Completes when a majority no longer has the owner's key.
     *
     * @param removedAt the servers at which this call has removed the key; thread-safe, and shared by its resends
     * @return whether a key was removed and a majority may have had it
     */
    CompletableFuture<Boolean> release(String name, String owner, Set<Integer> removedAt) {
        CompletableFuture<Boolean> result = new CompletableFuture<>();
        regain.released(owner);
        int[] removed = new int[1];
        int[] none = new int[1];
        quorum.gather(
                null,
                node -> pending.releaseAt(node, name, owner, () -> removedAt.add(node)),
                new Quorum.Counting<Boolean>() {
                    @Override
                    public void on(int node, Boolean response) {
                        (response || removedAt.contains(node) ? removed : none)[0]++;
                    }

                    @Override
                    public boolean decided() {
                        return removed[0] >= quorum.majority() || none[0] > quorum.size() - quorum.majority();
                    }

                    @Override
                    public void end(int responses, @Nullable StoreFailure noMajority) {
                        if (noMajority != null) {
                            result.completeExceptionally(noMajority);
                        } else {
                            // Report a live claim if a key was removed, unless so many servers lacked it that no
                            // majority can have had it. Servers that did not respond may have had the key.
                            result.complete(removed[0] > 0 && none[0] <= quorum.size() - quorum.majority());
                        }
                    }
                });
        return result;
    }
}
