package dev.mortise.lock.etcd;

import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.ServerVersions;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Consistency;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.spi.StoreEvent;
import java.time.Duration;
import java.util.Collection;
import java.util.EnumSet;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.function.Consumer;

/**
 * Locks in etcd. A claim is a key on its own lease. The oldest key of a name holds the lock, and the others wait in
 * order. The token is the key's create revision.
 *
 * <p>Putting a key does not refresh a lease, so a grant counts from the lease's last confirmed keep-alive. Renewal
 * checks both the key and the lease, because either can be gone alone.
 *
 * <p>An acquire that arrives after its release finds its lease revoked. A lease therefore returns to the pool only
 * after an answered acquire and a release that deleted the key.
 */
final class EtcdBackend implements LockBackend, ServerVersions {

    static final Guarantees GUARANTEES = guarantees(Duration.ofSeconds(1));

    /** Opening has at least so long: a JVM that is new loads all of gRPC in it. */
    private static final Duration OPENING = Duration.ofSeconds(10);

    private final Wire wire;
    private final LeasePool pool;
    private final Settings settings;
    private final Claims claims;
    private final Acquisition acquisition;
    private final RenewalBatch renewal;
    private final Release release;

    private volatile Guarantees guarantees = GUARANTEES;

    EtcdBackend(Wire wire, String prefix, BackendContext context) {
        this(wire, prefix, context, new LeasePool(wire, context::nanoTime));
    }

    /** With a pool of which a test knows that it is wrong. */
    EtcdBackend(Wire wire, String prefix, BackendContext context, LeasePool pool) {
        this.wire = wire;
        this.pool = pool;
        settings = new Settings(prefix, context);
        claims = new Claims(wire, pool);
        acquisition = new Acquisition(settings, wire, pool, claims);
        renewal = new RenewalBatch(settings, wire, claims);
        release = new Release(settings, wire, pool, claims);
    }

    /** Looks whether the store can be used at all, and which leases it gives; closes this if not. */
    EtcdBackend opened() {
        boolean fine = false;
        try (Deadline limit =
                Deadline.uninterruptible(settings.budget().compareTo(OPENING) < 0 ? OPENING : settings.budget())) {
            wire.probe(settings.prefix(), limit);
            // Says how short a lease can be, and that a majority is there to write.
            Wire.Granted shortest = wire.grant(1, limit);
            Future<?> unused = wire.revokeSoon(shortest.id());
            guarantees = guarantees(Duration.ofSeconds(shortest.seconds()));
            fine = true;
            return this;
        } catch (StoreFailure e) {
            throw e.toException(wire.shown(), "open");
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        } finally {
            if (!fine) {
                close();
            }
        }
    }

    private static Guarantees guarantees(Duration shortest) {
        // Not a restart without data: of all servers it loses everything, and of one it is not a member any more.
        Set<StoreEvent> events = EnumSet.complementOf(EnumSet.of(StoreEvent.RESTART_WITHOUT_DATA));
        StoreEvent[] tokens = events.toArray(StoreEvent[]::new);
        events.remove(StoreEvent.FAILOVER);
        return Guarantees.builder(Consistency.CONSENSUS)
                .exclusionSurvives(events.toArray(StoreEvent[]::new))
                .tokensSurvive(tokens)
                .leases(shortest, Settings.LONGEST, Duration.ofSeconds(1))
                // A new leader or a restart renews every lease from the end of the election. The shortest lease is 1.5
                // election timeouts, and expiry can be a second late.
                .freedWithin(lease -> lease.plus(shortest).multipliedBy(2))
                .fair(true)
                // EtcdFence compares the holder's key.
                .claimPerLease(true)
                .outlivesClient(false)
                .build();
    }

    @Override
    public Set<String> serverVersions() {
        return wire.versions();
    }

    @Override
    public Guarantees guarantees() {
        return guarantees;
    }

    @Override
    public String toString() {
        return wire.shown();
    }

    @Override
    public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
        return acquisition.acquire(claim, patience);
    }

    @Override
    public Renewal renew(Collection<Grant> grants) {
        return renewal.renew(grants);
    }

    @Override
    public boolean release(Claim claim) {
        return release.release(claim);
    }

    @Override
    public boolean release(Claim claim, Claim next, Consumer<Attempt> passed) {
        return release.release(claim, next, passed);
    }

    @Override
    public Optional<Holder> holder(String name) {
        StoredLayout keys = settings.keys(Claim.requireName(name));
        try (Deadline limit = Deadline.uninterruptible(settings.budget())) {
            Wire.Entry oldest = wire.oldest(keys, limit);
            if (oldest == null) {
                return Optional.empty();
            }
            long unused = StoredLayout.seconds(oldest.value());
            long left = left(oldest.lease(), limit);
            return Optional.of(
                    Holder.of(keys.owner(oldest.key()), oldest.created(), Duration.ofSeconds(Math.max(0, left))));
        } catch (StoreFailure e) {
            throw e.toException(wire.shown(), "look at " + keys);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /** In seconds; 0 if it has ended since. */
    private long left(long lease, Deadline limit) throws StoreFailure, InterruptedException {
        try {
            return wire.left(lease, limit);
        } catch (Wire.LeaseGone e) {
            return 0;
        }
    }

    @Override
    public void close() {
        pool.close();
        wire.close();
        claims.clear();
    }

    /** For tests: how many claims are known here. */
    int known() {
        return claims.size();
    }
}
