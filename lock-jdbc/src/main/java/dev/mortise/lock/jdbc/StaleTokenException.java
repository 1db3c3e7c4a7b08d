package dev.mortise.lock.jdbc;

import dev.mortise.lock.internal.TokenEpochs;
import java.util.Objects;

/**
 * Thrown when a transaction's fencing token is older than one that the resource has seen. The lock has since had
 * another holder, or has moved to another store. The check changed nothing; roll the transaction back and abandon the
 * work.
 */
public final class StaleTokenException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final String resource;
    private final long token;
    private final long newest;

    StaleTokenException(String resource, String shown, long token, long newest) {
        super("token " + token + " for " + shown + " is stale: the resource has seen token " + newest + "; "
                + cause(token, newest));
        this.resource = Objects.requireNonNull(resource, "resource");
        this.token = token;
        this.newest = newest;
    }

    private static String cause(long token, long newest) {
        int epoch = TokenEpochs.epochOf(newest);
        if (TokenEpochs.epochOf(token) < epoch) {
            return "the locks have moved to another store, whose clients set token-epoch=" + epoch
                    + ": this lease is from an earlier store, or its client lacks that option";
        }
        String remedy =
                "stop the old clients, and set token-epoch=" + (epoch + 1) + " in the new ones (docs/operation.md)";
        // One store's tokens do not grow a thousandfold while a holder is late.
        return TokenEpochs.withoutEpoch(newest) / 1000 > TokenEpochs.withoutEpoch(token)
                ? "the two are so far apart that the locks have probably moved to another store, or the store lost its data; if so, "
                        + remedy
                : "another owner has since acquired the lock. If new leases fail too, the locks have moved to"
                        + " another store, or the store lost its data: " + remedy;
    }

    /** Returns the resource that was checked. */
    public String resource() {
        return resource;
    }

    /** Returns the token that was rejected. */
    public long token() {
        return token;
    }

    /** Returns the largest token that the resource has seen. */
    public long newest() {
        return newest;
    }
}
