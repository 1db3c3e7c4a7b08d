package dev.mortise.lock.tck;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.config.StoreAddress;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.Providers;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.tck.internal.run.Clients;
import dev.mortise.lock.tck.internal.run.ForwardingBackend;
import dev.mortise.lock.tck.internal.run.Timeouts;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.jspecify.annotations.Nullable;

/**
 * A running store that has other users. The TCK performs only client operations on it, on names with a prefix. Closing
 * it releases everything that its clients acquired, however the run ended.
 */
final class LiveStore implements Store {
    private static final Option<Duration> CALL_TIMEOUT = Option.duration(
            "call-timeout", "5s", "The longest that a call to the store may take, beyond the patience of an acquire.");

    private final String uri;
    private final Map<String, String> options;
    private final StoreUri parsed;
    private final Providers providers = Providers.find();
    private final String prefix;
    private final ProtectedResource.@Nullable Reference resource;
    /** The report's description of the protected resource; empty if there is none. */
    String protects = "";

    /** The claims that were requested and are not known to be released. */
    private final Set<Claim> open = ConcurrentHashMap.newKeySet();
    /** Each acquire and adopt holds the read lock. {@link #close} takes the write lock to wait for them. */
    private final ReadWriteLock gate = new ReentrantReadWriteLock();

    private boolean ended;

    /**
     * Parses the URI, without connecting.
     *
     * @throws IllegalArgumentException if the URI is malformed, or no provider supports its scheme
     */
    LiveStore(String uri, Map<String, String> options, String prefix, ProtectedResource.@Nullable Reference resource) {
        this.resource = resource;
        this.uri = uri;
        this.options = Map.copyOf(options);
        this.prefix = prefix;
        parsed = new StoreAddress(uri, options, providers).withSecrets();
        providers.of(parsed.scheme());
    }

    @Override
    public LockBackend connect() {
        return new Client(open(parsed.get(CALL_TIMEOUT)));
    }

    private LockBackend open(Duration callTimeout) {
        return providers.open(parsed, List.of(CALL_TIMEOUT), BackendContext.of(System::nanoTime, callTimeout));
    }

    @Override
    public boolean canEvict() {
        return false;
    }

    @Override
    public void evict(String name) {
        throw new UnsupportedOperationException("the TCK does not evict claims in the shared store " + parsed);
    }

    @Override
    public Map<String, String> about() {
        Map<String, String> about = new LinkedHashMap<>();
        about.put("store", parsed.toString());
        about.put("served by", providers.of(parsed.scheme()).getClass().getName());
        if (!parsed.options().isEmpty()) {
            // List only the option names, because some values are secrets.
            about.put("options", String.join(", ", parsed.options().keySet()));
        }
        about.put("names", prefix + "...");
        if (!protects.isEmpty()) {
            about.put("the locks protect", protects);
        }
        return about;
    }

    @Override
    public Optional<String> uri() {
        return Optional.of(uri);
    }

    @Override
    public Map<String, String> options() {
        return options;
    }

    @Override
    public Optional<ProtectedResource.Reference> resource() {
        return Optional.ofNullable(resource);
    }

    /**
     * Waits until the claims that killed processes left on these names have expired, by acquiring and releasing each.
     */
    void awaitFree(Collection<String> names, Duration lease) throws InterruptedException {
        if (names.isEmpty()) {
            return;
        }
        try (LockBackend client = Clients.connect(this::connect)) {
            for (String name : names) {
                Claim claim = Claim.of(name, "tck~end~" + System.nanoTime(), lease);
                Timeouts.RETRIES.call(() -> awaitFree(client, claim));
            }
        }
    }

    private static boolean awaitFree(LockBackend client, Claim claim) throws InterruptedException {
        long end = System.nanoTime()
                + client.guarantees().freedWithin(claim.lease()).multipliedBy(2).toNanos();
        while (client.acquire(claim, Duration.ofNanos(Math.max(0, end - System.nanoTime())))
                        .grant()
                        .isEmpty()
                && end - System.nanoTime() > 0) {
            client.release(claim);
            TimeUnit.MILLISECONDS.sleep(50);
        }
        return client.release(claim);
    }

    /**
     * Releases the remaining claims. Later acquires fail.
     *
     * @throws LockStoreException if the store did not acknowledge the releases within a minute; those claims expire
     *     with their leases
     */
    @Override
    public void close() {
        awaitCalls();
        long end = System.nanoTime() + TimeUnit.MINUTES.toNanos(1);
        boolean interrupted = Thread.interrupted();
        LockStoreException last = null;
        while (!open.isEmpty() && System.nanoTime() < end) {
            try (LockBackend client = open(parsed.get(CALL_TIMEOUT))) {
                for (Claim claim : List.copyOf(open)) {
                    client.release(claim);
                    open.remove(claim);
                }
            } catch (LockStoreException e) {
                last = e;
                try {
                    TimeUnit.MILLISECONDS.sleep(200);
                } catch (InterruptedException again) {
                    interrupted = true;
                }
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
        if (!open.isEmpty() && last != null) {
            throw last;
        }
    }

    /** Waits for the acquires in progress, and rejects later ones. */
    private void awaitCalls() {
        gate.writeLock().lock();
        try {
            ended = true;
        } finally {
            gate.writeLock().unlock();
        }
    }

    /** Returns the URI without secrets. */
    @Override
    public String toString() {
        return parsed.toString();
    }

    /** A backend that records its claims, so that the store can release them when it closes. */
    private final class Client extends ForwardingBackend {
        private final LockBackend client;

        Client(LockBackend client) {
            super(client);
            this.client = client;
        }

        @Override
        public Set<String> serverVersions() {
            return client.serverVersions();
        }

        private void begin(Claim claim) {
            if (!claim.name().startsWith(prefix)) {
                throw new IllegalStateException(
                        "the TCK may not use a name outside its prefix: " + Claim.printable(claim.name()));
            }
            gate.readLock().lock();
            if (ended) {
                gate.readLock().unlock();
                throw new IllegalStateException("the run has ended");
            }
            open.add(claim);
        }

        @Override
        public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
            begin(claim);
            try {
                return client.acquire(claim, patience);
            } finally {
                gate.readLock().unlock();
            }
        }

        @Override
        public Optional<Grant> adopt(Grant held, Claim heir) {
            begin(heir);
            try {
                return client.adopt(held, heir);
            } finally {
                gate.readLock().unlock();
            }
        }

        @Override
        public Renewal renew(Collection<Grant> grants) {
            return client.renew(new ArrayList<>(grants));
        }

        @Override
        public boolean release(Claim claim) {
            boolean live = client.release(claim);
            open.remove(claim);
            return live;
        }
    }
}
