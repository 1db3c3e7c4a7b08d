package dev.mortise.lock.etcd;

import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.ServerVersions;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Consistency;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.spi.StoreEvent;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Locks in etcd. A claim is a key on a shared etcd lease, and a marker without a lease. The oldest claim of a name
 * holds the lock, and the others wait in order. The token is the key's create revision.
 *
 * <p>etcd can revoke a lease early. The marker then keeps the claim's position until its {@link Quarantine} ends.
 */
final class EtcdBackend implements LockBackend, ServerVersions {
    private static final Logger LOG = System.getLogger(EtcdBackend.class.getName());

    static final Guarantees GUARANTEES = guarantees(Duration.ofSeconds(1));

    /** Opening has at least so long: a JVM that is new loads all of gRPC in it. */
    private static final Duration OPENING = Duration.ofSeconds(10);

    private final Wire wire;
    private final Settings settings;
    private final Claims claims;
    private final Quarantine quarantine;
    private final Keeper keeper;
    private final Acquisition acquisition;
    private final Release release;

    private volatile Guarantees guarantees = GUARANTEES;
    private volatile Set<String> versions = Set.of();

    EtcdBackend(Transport transport, Settings settings) {
        this.settings = settings;
        wire = new Wire(transport, settings.resendAfter());
        LeasePool pool = new LeasePool(wire, settings::now);
        claims = new Claims(settings, wire, pool);
        quarantine = new Quarantine(wire, claims);
        keeper = new Keeper(settings, wire, claims, quarantine);
        acquisition = new Acquisition(settings, wire, pool, claims, quarantine);
        release = new Release(settings, wire, claims);
    }

    /** Looks whether the store can be used at all, and which leases it gives; closes this if not. */
    EtcdBackend opened() {
        boolean fine = false;
        try (Deadline limit =
                Deadline.uninterruptible(settings.budget().compareTo(OPENING) < 0 ? OPENING : settings.budget())) {
            versions = wire.transport().probe(limit);
            // Fails if the user may not read the keys.
            wire.read(Ops.range(settings.firstKey(), settings.endKey()).setLimit(1), limit);
            // etcd raises the length to its minimum, and the lease then expires by itself.
            guarantees =
                    guarantees(Duration.ofSeconds(wire.grant(1).await(limit).seconds()));
            keeper.start();
            fine = true;
            return this;
        } catch (StoreFailure e) {
            throw e.withoutEffect().toException(wire.shown(), "open");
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
        StoreEvent[] events = EnumSet.complementOf(EnumSet.of(StoreEvent.RESTART_WITHOUT_DATA))
                .toArray(StoreEvent[]::new);
        return Guarantees.builder(Consistency.CONSENSUS)
                .exclusionSurvives(events)
                .tokensSurvive(events)
                .leases(shortest, Settings.LONGEST, Duration.ofSeconds(1))
                // A new leader or a restart renews every lease from the end of the election. The shortest lease is 1.5
                // election timeouts, and expiry can be a second late.
                .freedWithin(lease -> lease.plus(shortest).multipliedBy(2))
                .quarantines(true)
                .fair(true)
                // EtcdFence compares the holder's key.
                .claimPerLease(true)
                .outlivesClient(false)
                .build();
    }

    @Override
    public Set<String> serverVersions() {
        return versions;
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
        return new RenewalBatch(settings, wire, claims).renew(grants);
    }

    @Override
    public boolean release(Claim claim) {
        return release.release(claim, null);
    }

    @Override
    public boolean release(Claim claim, Claim next, Consumer<Attempt> passed) {
        return release.release(claim, new Release.Successor(next, passed));
    }

    @Override
    public Optional<Holder> holder(String name) {
        StoredLayout keys = settings.keys(Claim.requireName(name));
        try (Deadline limit = Deadline.uninterruptible(settings.budget())) {
            List<Entry> head = QueueView.of(wire.read(Ops.oldest(keys, QueueView.LIMIT), limit), 0)
                    .ahead();
            if (head.isEmpty()) {
                return Optional.empty();
            }
            Entry oldest = Collections.min(
                    head, Comparator.comparingLong(Entry::created).thenComparing(Entry::key));
            long left = oldest.isPermanentMarker() ? StoredLayout.seconds(oldest.value()) : left(oldest.lease(), limit);
            try {
                quarantine.check(keys, head, limit);
            } catch (StoreFailure e) {
                LOG.log(Level.DEBUG, "quarantine not started; the user may have read access only", e);
            }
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
            return wire.timeToLive(lease).await(limit).seconds();
        } catch (Failures.LeaseGone e) {
            return 0;
        }
    }

    @Override
    public void close() {
        try {
            keeper.close();
        } finally {
            wire.transport().close();
        }
    }

    /** For tests: how many claims are known here. */
    int known() {
        return claims.all().size();
    }
}
