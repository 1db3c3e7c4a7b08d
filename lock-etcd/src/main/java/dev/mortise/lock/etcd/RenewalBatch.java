package dev.mortise.lock.etcd;

import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Renewal;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;

/**
 * Renews claims: sends a keep-alive for each lease, then reads the keys through a quorum to confirm both the keys and
 * the leader's term.
 */
final class RenewalBatch {
    private static final Logger LOG = System.getLogger(RenewalBatch.class.getName());

    /** Keys read per transaction. etcd allows 128 operations by default. */
    private static final int BATCH = 100;

    private final Settings settings;
    private final Wire wire;
    private final Claims claims;

    RenewalBatch(Settings settings, Wire wire, Claims claims) {
        this.settings = settings;
        this.wire = wire;
        this.claims = claims;
    }

    /** One grant of a renewal. */
    private static final class Asked {
        final Grant grant;
        final String key;
        long lease;
        long sent;
        Wire.Proof proof = Wire.Proof.NONE;
        Wire.@Nullable Beat beat;
        Wire.@Nullable Entry entry;
        boolean seen;

        /** The leader's term when the key was read. */
        long term;

        Asked(Grant grant, String key) {
            this.grant = grant;
            this.key = key;
        }
    }

    Renewal renew(Collection<Grant> grants) {
        String tried = "renew " + grants.size() + (grants.size() == 1 ? " lease" : " leases");
        List<Grant> live = new ArrayList<>();
        List<Grant> ended = new ArrayList<>();
        try (Deadline limit = Deadline.uninterruptible(settings.budget())) {
            List<Asked> known = new ArrayList<>();
            List<Asked> unknown = new ArrayList<>();
            for (Grant grant : grants) {
                Asked asked = new Asked(grant, settings.keys(grant.name()).of(grant.owner()));
                ClaimState state = claims.get(asked.key);
                LeasePool.Lease lease = state == null ? null : state.lease();
                if (lease != null && state != null && state.created() == grant.token()) {
                    asked.lease = lease.id;
                    known.add(asked);
                } else {
                    unknown.add(asked);
                }
            }
            lookAt(unknown, limit);
            for (Asked each : unknown) {
                if (!each.seen) {
                    continue;
                }
                if (each.entry == null || each.entry.created() != each.grant.token()) {
                    ended.add(each.grant);
                } else {
                    each.lease = each.entry.lease();
                    known.add(each);
                }
            }
            List<Asked> left = known;
            for (int i = 0; i < 2 && !left.isEmpty() && !limit.isOver(); i++) {
                beat(left, limit.part(limit.left() / 3));
                beat(left.stream().filter(each -> each.proof.seconds() < 0).toList(), limit.part(limit.left() / 3));
                // The read must follow the keep-alives, to verify their term.
                lookAt(left, limit);
                left.forEach(each -> judge(each, live, ended));
                // Retry those whose leader changed in between.
                left = left.stream()
                        .filter(each -> each.seen
                                && each.entry != null
                                && each.proof.seconds() > 0
                                && each.term != each.proof.term())
                        .toList();
            }
            if (live.isEmpty() && ended.isEmpty() && !grants.isEmpty()) {
                throw Failures.late(wire.shown(), true, null);
            }
        } catch (StoreFailure e) {
            if (live.isEmpty() && ended.isEmpty()) {
                throw e.toException(wire.shown(), tried);
            }
            LOG.log(Level.DEBUG, "some are unknown", e);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
        return Renewal.of(live, ended);
    }

    private void beat(List<Asked> all, Deadline limit) throws InterruptedException {
        for (Asked each : all) {
            each.sent = settings.context().nanoTime();
            each.beat = wire.beat(each.lease);
        }
        for (Asked each : all) {
            if (each.beat != null) {
                each.proof = each.beat.await(limit);
            }
        }
    }

    /** Reads the keys. Throws only if none could be read. */
    private void lookAt(List<Asked> all, Deadline limit) throws StoreFailure, InterruptedException {
        all.forEach(each -> each.seen = false);
        for (int from = 0; from < all.size(); from += BATCH) {
            List<Asked> some = all.subList(from, Math.min(all.size(), from + BATCH));
            try {
                Wire.Found found = wire.find(some.stream().map(each -> each.key).toList(), limit);
                Map<String, Wire.Entry> there = new HashMap<>();
                found.entries().forEach(entry -> there.put(entry.key(), entry));
                for (Asked each : some) {
                    each.seen = true;
                    each.entry = there.get(each.key);
                    each.term = found.term();
                }
            } catch (StoreFailure e) {
                if (from == 0) {
                    throw e;
                }
                LOG.log(Level.DEBUG, "some are unknown", e);
                return;
            }
        }
    }

    private void judge(Asked asked, List<Grant> live, List<Grant> ended) {
        if (!asked.seen) {
            return;
        }
        Grant grant = asked.grant;
        ClaimState state = claims.get(asked.key);
        if (asked.entry == null || asked.entry.created() != grant.token()) {
            ended.add(grant);
            // After a release the lease may belong to another claim, and must not be revoked.
            if (state != null && state.take(asked.lease)) {
                claims.remove(asked.key, state);
                Future<?> unused = wire.revokeSoon(asked.lease);
            }
        } else if (asked.proof.seconds() > 0 && asked.proof.term() == asked.term) {
            LeasePool.Lease lease = state == null ? null : state.lease();
            if (lease != null && lease.id == asked.lease) {
                lease.proven(asked.sent);
            }
            Duration length = Duration.ofSeconds(asked.proof.seconds());
            live.add(grant.renewed(length.compareTo(grant.lease()) < 0 ? length : grant.lease(), asked.sent));
        }
        // A key whose lease is not found stays unknown: a new leader may not have loaded it yet.
    }
}
