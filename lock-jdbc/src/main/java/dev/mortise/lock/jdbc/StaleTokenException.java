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
        super(TokenEpochs.describeStale(shown, token, newest));
        this.resource = Objects.requireNonNull(resource, "resource");
        this.token = token;
        this.newest = newest;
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
