package dev.mortise.lock.internal.engine;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.TimeSource;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import org.jspecify.annotations.Nullable;

/** Finds and reports the responses of a backend that break the SPI's contract. Immutable. */
public final class InvalidResponses {
    private final String store;
    private final TimeSource time;
    private final TokenScale tokens;

    InvalidResponses(String store, TimeSource time, TokenScale tokens) {
        this.store = store;
        this.time = time;
        this.tokens = tokens;
    }

    /** Returns what is invalid about a grant, or null. */
    @Nullable
    String defectOf(Grant grant, Claim claim) {
        if (!grant.claim().equals(claim)) {
            return "the backend granted " + grant + " for " + claim;
        }
        if (!Nanos.reached(time.nanoTime(), grant.since())) {
            return "the grant's 'since' is in the future";
        }
        if (grant.token() > tokens.largestStoreToken()) {
            return "the grant's token " + grant.token() + " is larger than " + tokens.largestStoreToken();
        }
        return null;
    }

    public LockStoreException failure(String call, String name, String defect) {
        return LockStoreException.permanentFailure(
                store,
                call + " of '" + Claim.printable(name) + "': " + defect,
                "this is a bug in the backend; report it",
                /* mayHaveTakenEffect= */ true,
                null);
    }
}
