package dev.mortise.lock.spi;

import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Who held a lock when the store was asked: for people and logs, never for decisions. Immutable. */
public final class Holder {
    private final String owner;
    private final long token;
    private final Duration rest;
    private final @Nullable Duration lease;

    private Holder(String owner, long token, Duration rest, @Nullable Duration lease) {
        this.lease = lease;
        this.owner = Objects.requireNonNull(owner, "owner");
        this.token = token;
        this.rest = Objects.requireNonNull(rest, "rest");
    }

    /**
     * A holder.
     *
     * @param rest what is left of its lease by the store's clock
     */
    public static Holder of(String owner, long token, Duration rest) {
        return new Holder(owner, token, rest, null);
    }

    /**
     * A holder whose full lease is known, which {@link dev.mortise.lock.LockClient#revoke} needs.
     *
     * @param lease at least the time that the holder may count on after any renewal
     */
    public static Holder of(String owner, long token, Duration rest, Duration lease) {
        return new Holder(owner, token, rest, Objects.requireNonNull(lease, "lease"));
    }

    /** The holding client's label: the owner id up to its tilde. */
    public String label() {
        int tilde = owner.indexOf('~');
        return tilde < 0 ? owner : owner.substring(0, tilde);
    }

    /** The owner id: the holding client's label, a tilde, and a part unique to the attempt. */
    public String owner() {
        return owner;
    }

    /**
     * The claim's token. From {@link dev.mortise.lock.LockClient#holder} that of its lease; of another client's, which may
     * have had {@linkplain dev.mortise.lock.DistributedLock turns} since, that of the first.
     */
    public long token() {
        return token;
    }

    /** What was left of the lease, by the store's clock, if it is not renewed. */
    public Duration rest() {
        return rest;
    }

    /** The full length of the holder's lease, if the store records it. */
    public Optional<Duration> lease() {
        return Optional.ofNullable(lease);
    }

    @Override
    public String toString() {
        return owner + " token " + token + " for " + rest;
    }
}
