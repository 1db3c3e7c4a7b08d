package dev.mortise.lock;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.CheckReturnValue;
import dev.mortise.lock.internal.ClientOptions;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.internal.StoreAddress;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.Providers;
import dev.mortise.lock.spi.StoreUri;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A connection to a store of locks. One per store and process is enough; for any number of threads.
 *
 * <pre>{@code
 * try (LockClient locks = LockClient.connect("jdbc:sqlite:/var/lib/app/locks.db")) {
 *     locks.lock("invoice-42").run(lease -> ledger.post(invoice, lease.token()));
 * }
 * }</pre>
 *
 * <h2>What it does not do</h2>
 *
 * It does not keep a process from working after its lease has run out: no lock can, since a process may be stopped between
 * any check and the write that follows. It gives every lease a fencing token, and the protected resource rejects the older
 * one. It does not bind leases to threads; {@link DistributedLock#asLock()} gives a reentrant view that
 * does. It does not order waiters of different clients unless its store is {@linkplain Guarantees#fair() fair}; on
 * others up to four who wait in one client can be served in a row ({@linkplain DistributedLock in turn}).
 *
 * <h2>What it does</h2>
 *
 * At most one lease of a name is held at a time, through every event that the store's {@link #guarantees()} name. A held
 * lease is renewed at a third of its length. It counts as lost at its deadline, which is counted from before the last
 * confirmed request was sent and shortened by 1 % and 2 ms for clocks that differ. Whatever the store has not confirmed to
 * have ended (an acquire without an answer, a lost lease, a dropped handle) is released again and again until the store
 * acknowledges, or the claim must have ended by itself.
 *
 * <p>Limits: the machine's monotonic clock must run; one that stands still while the machine sleeps makes a holder believe
 * in a lease that has ended, and only the token helps. Two clients in one process do not share the line of waiters.
 */
@CheckReturnValue
public final class LockClient implements AutoCloseable {
    private static final Duration DEFAULT_LEASE = Duration.ofSeconds(30);
    private static final Duration LONGEST_CALL_TIMEOUT = Duration.ofSeconds(3);

    private final LockBackend backend;
    private final Engine engine;
    private final Recipes recipes;
    private final Duration lease;
    private final @Nullable SystemTime ownTime;

    private LockClient(LockBackend backend, Engine engine, Duration lease, @Nullable SystemTime ownTime) {
        this.backend = backend;
        this.engine = engine;
        this.recipes = new Recipes(engine, backend);
        this.ownTime = ownTime;
        this.lease = engine.context().requireLease(lease);
    }

    /**
     * Connects to the store of this URI, found by its scheme among the modules on the class path. Does I/O. Unless
     * {@code call-timeout} is set, a connect that times out is retried until 2 s after its first failure.
     *
     * @throws IllegalArgumentException if the URI, its scheme or an option is not known or makes no sense
     * @throws LockStoreException if the store cannot be used
     */
    public static LockClient connect(String uri) {
        return connect(uri, Map.of());
    }

    /**
     * The same, with more options than the URI has. Beside its own, every store takes {@code lease}, {@code
     * call-timeout}, {@code label}, {@code outage-limit}, {@code token-epoch} and {@code password-file}.
     */
    public static LockClient connect(String uri, Map<String, String> options) {
        return builder(uri, options).build();
    }

    /** A client still to be configured, for the store of this URI. */
    public static Builder builder(String uri, Map<String, String> options) {
        return builderFor(new StoreAddress(uri, options, Providers.find()));
    }

    static Builder builderFor(StoreAddress address) {
        return new Builder(address, null);
    }

    /** A client still to be configured, for a backend that is open. The client closes it. */
    public static Builder builder(LockBackend backend) {
        return new Builder(null, Objects.requireNonNull(backend, "backend"));
    }

    /** What the store promises. */
    public Guarantees guarantees() {
        return engine.guarantees();
    }

    /** The lease of locks that ask for no other. */
    public Duration lease() {
        return lease;
    }

    /**
     * A lock, with the client's lease. Does no I/O.
     *
     * @param name any text that is not empty, has no unpaired surrogates and is at most 512 bytes in UTF-8; told apart by
     *     case
     * @throws IllegalArgumentException if it is none
     */
    public DistributedLock lock(String name) {
        return new DistributedLock(recipes, Claim.requireName(name), lease, Nanos.FOREVER);
    }

    /**
     * Several locks that are acquired together, without deadlock. Does no I/O.
     *
     * @param names 1 to 32 different names, in any order; repeated ones count once
     */
    public LockSet all(Collection<String> names) {
        return new LockSet(engine, names, new LeaseOptions(lease, Nanos.FOREVER));
    }

    /** As {@link #all(Collection)}. */
    public LockSet all(String... names) {
        return all(Arrays.asList(names));
    }

    /**
     * A limit of {@code count} holders at a time. Does no I/O.
     *
     * @param count 1 to 32
     */
    public Permits permits(String name, int count) {
        return new Permits(engine, recipes.permitQueues(), name, count, new LeaseOptions(lease, Nanos.FOREVER));
    }

    /**
     * Who holds the lock, for people and logs, never for decisions: it can be out of date when it arrives.
     *
     * @throws LockStoreException if the store did not answer
     */
    public Optional<Holder> holder(String name) {
        return recipes.inspection().holder(Claim.requireName(name));
    }

    /**
     * The held locks whose names start with {@code prefix}, sorted by name. For people and logs: it is not a snapshot.
     * If there are more than {@code limit}, the store chooses which to return.
     *
     * @param prefix literal text; empty for all locks
     * @throws IllegalStateException if the store {@linkplain Guarantees#lists() cannot list}
     * @throws LockStoreException if the store did not respond
     */
    public SortedMap<String, Holder> holders(String prefix, int limit) {
        return recipes.inspection().holders(prefix, limit);
    }

    /**
     * Takes a lock from a holder that is stuck, without ever admitting a second holder. The holder loses its lease at
     * its next renewal, and the lock stays closed for one more full lease, whether or not this client stays open. A
     * ticket with a deadline has no holder, so its lock is freed at once.
     *
     * @param owner the {@link Holder#owner()} to remove; a later holder is left alone
     * @return the time within which the lock is free, or empty if that owner does not hold it. A {@linkplain
     *     Guarantees#quarantines() quarantine} that only a later acquire starts is not included
     * @throws IllegalStateException if the store has no hand-over; the message names the process to stop
     * @throws LockStoreException if the store did not respond; the lock may have been revoked
     */
    @CanIgnoreReturnValue
    public Optional<Duration> revoke(String name, String owner) {
        return new Revocation(engine.context(), backend)
                .revoke(Claim.requireName(name), Objects.requireNonNull(owner, "owner"));
    }

    /**
     * Ends all waits and leases. Waits throw {@link IllegalStateException}. Each holder is told of a {@link Loss}, and
     * {@code run} and {@code call} throw {@link LeaseLostException}. Idempotent.
     *
     * <p>A lock is released once its loss callbacks and its body have returned. This method waits at most one call
     * timeout for them. It then waits for the releases, until the store has acknowledged none for a call timeout. The
     * lock of a body that runs longer is not renewed, but stays held until the body returns or the lease ends; the
     * connections close then. Only the body of an {@link Election} is interrupted.
     */
    @Override
    public void close() {
        engine.close(() -> {
            try (ownTime) {
                backend.close();
            }
        });
    }

    @Override
    public String toString() {
        return "locks in " + engine.store();
    }

    /** For tests: what the engine holds on to. */
    String contents() {
        return engine.contents();
    }

    /** For tests: how many wait for the name in this client. */
    int waiting(String name) {
        return engine.waiting(name);
    }

    /** What a client may be told before it connects. Not for several threads. */
    public static final class Builder {
        private final @Nullable StoreAddress address;
        private final @Nullable LockBackend backend;
        private final List<LockListener> listeners = new ArrayList<>();
        private @Nullable Duration lease;
        private @Nullable Duration callTimeout;
        private @Nullable Duration outageLimit;
        private @Nullable String label;
        private int tokenEpoch;
        private @Nullable TimeSource time;
        private @Nullable Workers workers;

        private Builder(@Nullable StoreAddress address, @Nullable LockBackend backend) {
            this.address = address;
            this.backend = backend;
            if (address != null) {
                StoreUri uri = address.parsed();
                lease = option(uri, ClientOptions.LEASE);
                callTimeout = option(uri, ClientOptions.CALL_TIMEOUT);
                label = option(uri, ClientOptions.LABEL);
                tokenEpoch = uri.get(ClientOptions.TOKEN_EPOCH);
                outageLimit = option(uri, ClientOptions.OUTAGE_LIMIT);
            }
        }

        private static <T> @Nullable T option(StoreUri uri, Option<T> option) {
            return uri.options().containsKey(option.name()) ? uri.get(option) : null;
        }

        /** The lease of locks that ask for no other; 30 s unless told. */
        @CanIgnoreReturnValue
        public Builder lease(Duration lease) {
            this.lease = Objects.requireNonNull(lease, "lease");
            return this;
        }

        /**
         * The longest that a call to the store may take, beyond the patience of an acquire; 3 s or a quarter of the
         * lease, whichever is less, unless told. At most a quarter of the client's lease.
         */
        @CanIgnoreReturnValue
        public Builder callTimeout(Duration callTimeout) {
            this.callTimeout = Objects.requireNonNull(callTimeout, "callTimeout");
            return this;
        }

        /**
         * How long {@link DistributedLock#acquire()}, {@code run} and {@code call} retry during a continuous outage of the
         * store; 60 s by default. A wait with a patience retries until that ends. Zero turns retries off for all waits.
         */
        @CanIgnoreReturnValue
        public Builder outageLimit(Duration outageLimit) {
            if (outageLimit.isNegative()) {
                throw new IllegalArgumentException("outage-limit must not be negative: " + outageLimit);
            }
            this.outageLimit = outageLimit;
            return this;
        }

        /**
         * Adds {@code epoch} times 2^56 to every token; 0 by default, at most 127. Raise it by one in all clients when the
         * locks move to another store. Resources then accept the new store's tokens, and reject the old store's. They must
         * compare tokens as 64-bit integers.
         */
        @CanIgnoreReturnValue
        public Builder tokenEpoch(int epoch) {
            tokenEpoch = ClientOptions.TOKEN_EPOCH.parse(String.valueOf(epoch));
            return this;
        }

        /** Who this is, for people who ask for the holder: printable ASCII; host and process unless told. */
        @CanIgnoreReturnValue
        public Builder label(String label) {
            this.label = Objects.requireNonNull(label, "label");
            return this;
        }

        /** Adds a listener. */
        @CanIgnoreReturnValue
        public Builder listener(LockListener listener) {
            listeners.add(Objects.requireNonNull(listener, "listener"));
            return this;
        }

        /** The clock; {@link VirtualTime} in tests, the machine's unless told. */
        @CanIgnoreReturnValue
        public Builder time(TimeSource time) {
            this.time = Objects.requireNonNull(time, "time");
            return this;
        }

        /** For simulations, which schedule the threads. */
        @CanIgnoreReturnValue
        Builder workers(Workers workers) {
            this.workers = workers;
            return this;
        }

        /** Connects, if this was made from a URI. Throws as {@link LockClient#connect(String)} does. */
        @CheckReturnValue
        public LockClient build() {
            Duration lease = this.lease == null ? DEFAULT_LEASE : this.lease;
            if (lease.isNegative() || lease.isZero()) {
                throw new IllegalArgumentException("lease must be positive: " + lease);
            }
            Duration callTimeout = this.callTimeout;
            if (callTimeout == null) {
                Duration quarter = lease.dividedBy(4);
                callTimeout = quarter.compareTo(LONGEST_CALL_TIMEOUT) < 0 ? quarter : LONGEST_CALL_TIMEOUT;
            } else if (callTimeout.isNegative() || callTimeout.isZero()) {
                throw new IllegalArgumentException("call-timeout must be positive: " + callTimeout);
            }
            LeaseLengths.requireRetries(lease, callTimeout);
            String label = shownAs(this.label);
            Duration outageLimit = this.outageLimit != null
                    ? this.outageLimit
                    : ClientOptions.OUTAGE_LIMIT.parse(ClientOptions.OUTAGE_LIMIT.fallback());
            SystemTime ownTime = time == null ? new SystemTime() : null;
            TimeSource time = ownTime == null ? Objects.requireNonNull(this.time) : ownTime;
            LockBackend opened = backend;
            String store;
            if (opened == null) {
                StoreUri parsed = Objects.requireNonNull(address).withSecrets();
                store = parsed.toString();
                Providers found = address.providers();
                BackendContext context = backendContext(time, callTimeout, outageLimit);
                opened = open(() -> found.open(parsed, ClientOptions.ALL, context), callTimeout);
            } else {
                store = opened.toString();
            }
            try {
                Workers workers = Objects.requireNonNullElseGet(
                        this.workers,
                        () -> time instanceof VirtualTime virtual ? Workers.in(virtual) : Workers.threads());
                Engine engine = new Engine(new EngineContext(
                        store,
                        opened.guarantees(),
                        time,
                        Gateway.to(opened),
                        workers,
                        new EngineSettings(callTimeout, outageLimit, label, tokenEpoch),
                        listeners));
                return new LockClient(opened, engine, lease, ownTime);
            } catch (RuntimeException e) {
                if (backend == null) {
                    opened.close();
                }
                throw e;
            }
        }

        /** An explicit call timeout bounds the connect, so only a default one is retried. */
        private LockBackend open(Supplier<LockBackend> connect, Duration timeout) {
            return callTimeout == null ? ConnectRetries.connect(connect, timeout, System::nanoTime) : connect.get();
        }

        private static BackendContext backendContext(TimeSource time, Duration callTimeout, Duration outageLimit) {
            BackendContext context = BackendContext.of(time::nanoTime, callTimeout);
            // The limit counts from the first error, so a backend may hide only a small part of an outage.
            return outageLimit.isZero()
                    ? context
                    : context.withOutageTolerance(Collections.max(List.of(callTimeout, outageLimit.dividedBy(10))));
        }

        private static String shownAs(@Nullable String label) {
            if (label == null || label.isEmpty()) {
                String host;
                try {
                    host = Files.readString(Path.of("/proc/sys/kernel/hostname"))
                            .trim();
                } catch (IOException | RuntimeException e) {
                    // Not Linux. A look-up of the own address could take seconds, for a text that only people read.
                    host = System.getenv().getOrDefault("HOSTNAME", "host");
                }
                String whole = host.replaceAll("[^A-Za-z0-9.-]", "-") + ":"
                        + ProcessHandle.current().pid();
                return whole.length() > 96 ? whole.substring(whole.length() - 96) : whole;
            }
            if (label.length() > 96 || !label.chars().allMatch(c -> c > 0x20 && c < 0x7f && c != '~')) {
                throw new IllegalArgumentException(
                        "label must be at most 96 printable ASCII characters, without space and ~");
            }
            return label;
        }
    }
}
