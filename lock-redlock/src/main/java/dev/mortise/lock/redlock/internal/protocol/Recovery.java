package dev.mortise.lock.redlock.internal.protocol;

import dev.mortise.lock.redlock.internal.protocol.Node.Terms;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Readmits a member that has lost its state, with a token floor read from a quorum of the others. Thread-safe. */
final class Recovery {
    private final @Nullable Sighting[] sightings;
    private final Quorum quorum;
    private final Membership membership;
    private final Runnable onTooFew;

    /** Calls {@code onTooFew} when all servers respond and too few of them have valid state. */
    Recovery(Quorum quorum, Membership membership, Runnable onTooFew) {
        this.quorum = quorum;
        this.membership = membership;
        this.onTooFew = onTooFew;
        sightings = new Sighting[quorum.size()];
    }

    /** A server's loss of state, as this client knows it. */
    private static final class Sighting {
        private final CompletableFuture<Boolean> firstTry = new CompletableFuture<>();
        private final String lossId;
        private boolean joining = true;
        private long tried;

        Sighting(String lossId) {
            this.lossId = lossId;
        }
    }

    /**
     * Handles a server's report that it has lost its state. The first readmission is tried after
     * {@link Quorum#settling}, and later reports retry it.
     *
     * @return completes after the first try
     */
    CompletableFuture<?> sighted(int node, String lossId) {
        Sighting sighting;
        boolean isNew;
        synchronized (this) {
            Sighting known = sightings[node];
            isNew = known == null || !known.lossId.equals(lossId);
            sighting = known == null || isNew ? new Sighting(lossId) : known;
            if (!isNew && (sighting.joining || quorum.now() - sighting.tried < quorum.nodeTimeout())) {
                return sighting.firstTry;
            }
            sighting.joining = true;
            sightings[node] = sighting;
        }
        // The floor must be read after the wait, when no attempt can still count a vote from before the loss.
        quorum.then(
                quorum.later(isNew ? quorum.settling() : 0).thenCompose(x -> join(node, sighting)), (x, failure) -> {
                    synchronized (this) {
                        sighting.joining = false;
                        sighting.tried = quorum.now();
                    }
                    sighting.firstTry.complete(true);
                });
        return sighting.firstTry;
    }

    /** Completes when one readmission has been tried for every loss seen so far. */
    synchronized CompletableFuture<Void> tried() {
        return CompletableFuture.allOf(Arrays.stream(sightings)
                .filter(Objects::nonNull)
                .map(sighting -> Objects.requireNonNull(sighting).firstTry)
                .toArray(CompletableFuture<?>[]::new));
    }

    private CompletableFuture<?> join(int node, Sighting sighting) {
        synchronized (this) {
            if (quorum.isClosed() || sightings[node] != sighting) {
                return CompletableFuture.completedFuture(false);
            }
        }
        return quorum.survey(node, this::suffices, 0).thenCompose(survey -> {
            Terms terms = survey.terms();
            if (terms == null || !suffices(survey)) {
                if (survey.members() < quorum.readers() && survey.responses() == quorum.size() - 1) {
                    onTooFew.run();
                }
                return CompletableFuture.completedFuture(false);
            }
            Node.Roster roster = membership.roster(survey.generation());
            return quorum.agreeing(
                            List.of(node),
                            any -> quorum.node(node)
                                    .join(sighting.lossId, terms, survey.high(), survey.admission(), roster))
                    .thenApply(joined -> {
                        joined.forEach(
                                name -> quorum.log(name + " had no lock state; it votes within the longest lease of "
                                        + terms.longestMillis() + " ms"));
                        return true;
                    });
        });
    }

    private boolean suffices(Survey survey) {
        return survey.members() >= quorum.readers() && survey.isListed();
    }
}
