package dev.mortise.lock.spi;

import java.time.Duration;
import java.util.Collections;
import java.util.EnumSet;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * What a backend promises. Declared, not found out: the compatibility kit tests that neither too much nor too little is
 * declared. Immutable.
 */
public final class Guarantees {
    private final Consistency consistency;
    private final Set<StoreEvent> exclusionSurvives;
    private final Set<StoreEvent> tokensSurvive;
    private final Duration shortestLease;
    private final Duration longestLease;
    private final Duration granularity;
    private final UnaryOperator<Duration> freedWithin;
    private final boolean fair;
    private final boolean claimPerLease;
    private final boolean quarantines;
    private final boolean outlivesClient;
    private final @Nullable String whyNoHandover;
    private final boolean marks;
    private final boolean lists;

    private Guarantees(Builder b) {
        consistency = b.consistency;
        exclusionSurvives = declared(b.exclusionSurvives, "exclusionSurvives");
        tokensSurvive = declared(b.tokensSurvive, "tokensSurvive");
        shortestLease = declared(b.shortestLease, "leases");
        longestLease = declared(b.longestLease, "leases");
        granularity = declared(b.granularity, "leases");
        freedWithin = declared(b.freedWithin, "freedWithin");
        fair = b.fair;
        claimPerLease = b.claimPerLease;
        quarantines = b.quarantines;
        outlivesClient = b.outlivesClient;
        whyNoHandover = b.whyNoHandover;
        marks = b.marks;
        lists = b.lists;
    }

    private static <T> T declared(@Nullable T value, String what) {
        if (value == null) {
            throw new IllegalStateException("a backend must declare " + what);
        }
        return value;
    }

    public static Builder builder(Consistency consistency) {
        return new Builder(consistency);
    }

    public Consistency consistency() {
        return consistency;
    }

    /** The events through which two holders' leases never overlap. */
    public Set<StoreEvent> exclusionSurvives() {
        return exclusionSurvives;
    }

    /** The events through which tokens stay unique and growing, each by itself: not data that is lost when a clock is set back. */
    public Set<StoreEvent> tokensSurvive() {
        return tokensSurvive;
    }

    /** The shortest lease; a shorter one asked for is raised to it. */
    public Duration shortestLease() {
        return shortestLease;
    }

    /** The longest lease; a longer one is refused before any I/O. */
    public Duration longestLease() {
        return longestLease;
    }

    /** The unit of leases: others are rounded up to a multiple. */
    public Duration granularity() {
        return granularity;
    }

    /** The time, from its last renewal's arrival, within which a claim of this lease ends by itself. */
    public Duration freedWithin(Duration lease) {
        return freedWithin.apply(lease);
    }

    /**
     * Whether the lock stays closed for a while after a claim has ended without its client, as after a crash. The
     * first acquire that finds such a claim is then refused, however late it comes, and the lock is free within {@link
     * #freedWithin} of that acquire. For stores that cannot tell an expired claim from one that was ended early.
     */
    public boolean quarantines() {
        return quarantines;
    }

    /**
     * True if claims that wait in the store are served in the order of their arrival there. Waiters inside one client
     * are always served in order; nothing orders waiters of two clients on a store that is not fair.
     */
    public boolean fair() {
        return fair;
    }

    /**
     * True if each lease needs a claim of its own, and has its token: where something in the store can be compared with the
     * claim itself, as a transaction of etcd with the holder's key. One that comes late must not pass in the next lease.
     *
     * <p>Else a claim may serve up to four leases of one client {@linkplain dev.mortise.lock.DistributedLock in turn}, whose
     * tokens are four times the claim's and the turn. So what is said here must not change while the store is in use: tokens
     * of leases could become smaller.
     *
     * <p>If the store is fair as well, whoever waits in the holder's client queues only 10 ms after the grant: a release that
     * comes before asks for him {@linkplain LockBackend#release(Claim, Claim, java.util.function.Consumer) too}.
     */
    public boolean claimPerLease() {
        return claimPerLease;
    }

    /** True if a claim lives on when its client closes or dies, until its lease ends: needed for a hand-over. */
    public boolean outlivesClient() {
        return outlivesClient;
    }

    /** The reason that users are given when this store refuses a hand-over, if the backend states one. */
    public Optional<String> whyNoHandover() {
        return Optional.ofNullable(whyNoHandover);
    }

    /** True if the store keeps {@linkplain LockBackend#advance marks}: needed to run a job once per slot or interval. */
    public boolean marks() {
        return marks;
    }

    /** True if the store can {@linkplain LockBackend#holders list} its held locks. */
    public boolean lists() {
        return lists;
    }

    @Override
    public String toString() {
        return consistency + ", exclusion survives " + exclusionSurvives + ", tokens survive " + tokensSurvive
                + ", leases "
                + shortestLease + " to " + longestLease + (fair ? ", fair" : "")
                + (outlivesClient ? ", outlives its client" : "");
    }

    /** Collects a declaration; what is not false unless told
     * otherwise must be said. */
    public static final class Builder {
        private final Consistency consistency;
        private @Nullable Set<StoreEvent> exclusionSurvives;
        private @Nullable Set<StoreEvent> tokensSurvive;
        private @Nullable Duration shortestLease;
        private @Nullable Duration longestLease;
        private @Nullable Duration granularity;
        private @Nullable UnaryOperator<Duration> freedWithin;
        private boolean fair;
        private boolean claimPerLease;
        private boolean quarantines;
        private boolean outlivesClient;
        private @Nullable String whyNoHandover;
        private boolean marks;
        private boolean lists;

        private Builder(Consistency consistency) {
            this.consistency = Objects.requireNonNull(consistency, "consistency");
        }

        public Builder exclusionSurvives(StoreEvent... events) {
            exclusionSurvives = set(events);
            return this;
        }

        public Builder tokensSurvive(StoreEvent... events) {
            tokensSurvive = set(events);
            return this;
        }

        /** The range and the unit of leases. */
        public Builder leases(Duration shortest, Duration longest, Duration granularity) {
            if (shortest.compareTo(Duration.ofMillis(1)) < 0 || longest.compareTo(shortest) < 0) {
                throw new IllegalArgumentException("leases from " + shortest + " to " + longest);
            }
            if (granularity.isZero() || granularity.isNegative()) {
                throw new IllegalArgumentException("granularity must be positive: " + granularity);
            }
            shortestLease = shortest;
            longestLease = longest;
            this.granularity = granularity;
            return this;
        }

        /** A function from the lease to the time within which a claim ends by itself. */
        public Builder freedWithin(UnaryOperator<Duration> function) {
            freedWithin = Objects.requireNonNull(function, "function");
            return this;
        }

        public Builder fair(boolean fair) {
            this.fair = fair;
            return this;
        }

        public Builder claimPerLease(boolean claimPerLease) {
            this.claimPerLease = claimPerLease;
            return this;
        }

        public Builder quarantines(boolean quarantines) {
            this.quarantines = quarantines;
            return this;
        }

        public Builder outlivesClient(boolean outlivesClient) {
            this.outlivesClient = outlivesClient;
            return this;
        }

        /** A clause that follows "cannot hand a lease over: ", for a store that does not declare {@link #outlivesClient}. */
        public Builder whyNoHandover(String reason) {
            whyNoHandover = Objects.requireNonNull(reason, "reason");
            return this;
        }

        public Builder marks(boolean marks) {
            this.marks = marks;
            return this;
        }

        public Builder lists(boolean lists) {
            this.lists = lists;
            return this;
        }

        /** The declaration; {@link IllegalStateException} if something was not said. */
        public Guarantees build() {
            return new Guarantees(this);
        }

        private static Set<StoreEvent> set(StoreEvent... events) {
            EnumSet<StoreEvent> set = EnumSet.noneOf(StoreEvent.class);
            Collections.addAll(set, events);
            return Collections.unmodifiableSet(set);
        }
    }
}
