package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.internal.transport.Entry;
import dev.mortise.lock.etcd.internal.transport.Failures;
import dev.mortise.lock.etcd.internal.transport.Ops;
import dev.mortise.lock.etcd.internal.transport.Requests;
import dev.mortise.lock.etcd.internal.transport.Transport.Result;
import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import io.etcd.jetcd.api.RequestOp;
import io.etcd.jetcd.api.TxnRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Turns a claim into a ticket, and lets an heir replace a claim. Thread-safe.
 *
 * <p>A ticket and an heir each get their own etcd lease, so that they expire without this client's help. The replaced
 * holder may still be working, as when its lock is broken. An heir's keys are therefore removed only by a release, or a
 * full lease after the takeover.
 */
final class Handover {
    private final Settings settings;
    private final Requests requests;
    private final LeasePool pool;
    private final Claims claims;
    private final Quarantine quarantine;

    Handover(Settings settings, Requests requests, LeasePool pool, Claims claims, Quarantine quarantine) {
        this.settings = settings;
        this.requests = requests;
        this.pool = pool;
        this.claims = claims;
        this.quarantine = quarantine;
    }

    /** Moves the key and its marker to a lease that nobody renews. They expire together, without a quarantine. */
    void detach(Grant grant) {
        ClaimState state = claims.get(grant.claim());
        try (Deadline limit = Deadline.uninterruptible(settings.budget())) {
            if (state == null || state.token() != grant.token() || !state.beginDetach(settings.now())) {
                throw ended();
            }
            try {
                moveToOwnLease(state, limit);
                claims.forget(state);
            } finally {
                state.endRelease();
            }
            if (claims.isClosed()) {
                // Closing may have deleted the keys.
                throw StoreFailure.closed().orEffect(true);
            }
        } catch (StoreFailure e) {
            throw e.toException(requests.shown(), "detach " + settings.keys(grant.name()));
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    private void moveToOwnLease(ClaimState state, Deadline limit) throws StoreFailure, InterruptedException {
        if (state.markerExpires()) {
            return; // An heir's create cannot succeed twice, because it deletes the key that it compares.
        }
        // A delayed create could otherwise restore the key on the shared lease, and nothing would remove it.
        claims.settle(state, limit);
        long leaseId = requests.grant(state.lease().seconds()).await(limit).leaseId();
        if (!requests.txn(ClaimWrites.move(state, leaseId, leaseId))
                .await(limit)
                .succeeded()) {
            throw ended();
        }
    }

    private static StoreFailure ended() {
        return new StoreFailure("the lease has ended", "acquire the lock again", Effect.NONE);
    }

    Optional<Grant> adopt(Grant held, Claim heir) {
        if (!held.name().equals(heir.name())) {
            throw new IllegalArgumentException("heir must have the same lock name: " + heir + ", not " + held.claim());
        }
        Settings.seconds(heir);
        StoredLayout keys = settings.keys(heir.name());
        try (Deadline limit = Deadline.uninterruptible(settings.budget())) {
            while (mayAdopt(keys, held, heir, limit)) {
                boolean retry = claims.get(heir) != null;
                ClaimState state = stateOf(heir, limit);
                try {
                    return takeOver(held, state, retry, limit);
                } catch (Failures.LeaseGone e) {
                    // The heir's lease expired during a pause, or since an earlier call.
                    claims.forget(state);
                } finally {
                    state.endAcquire(settings.now() + state.lease().nanos());
                }
            }
            return Optional.empty();
        } catch (StoreFailure e) {
            throw e.orEffect(claims.get(heir) != null).toException(requests.shown(), "adopt " + keys);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Whether the held claim is first, or the heir already is. No key can appear ahead of it later. */
    private boolean mayAdopt(StoredLayout keys, Grant held, Claim heir, Deadline limit)
            throws StoreFailure, InterruptedException {
        List<Entry> oldest =
                QueueView.of(requests.read(Ops.oldest(keys, 2), limit), 0).ahead();
        long first = oldest.stream().mapToLong(Entry::created).min().orElse(0);
        return oldest.stream()
                .filter(entry -> entry.created() == first)
                .anyMatch(entry -> entry.key().equals(keys.of(heir.owner()))
                        || (entry.key().equals(keys.of(held.owner())) && first == held.token()));
    }

    private ClaimState stateOf(Claim heir, Deadline limit) throws StoreFailure, InterruptedException {
        ClaimState earlier = claims.get(heir);
        if (earlier != null) {
            if (earlier.resumeAcquire(settings.now())) {
                return earlier;
            }
            claims.forget(earlier);
        }
        return claims.addHeir(heir, limit);
    }

    private Optional<Grant> takeOver(Grant held, ClaimState heir, boolean retry, Deadline limit)
            throws StoreFailure, InterruptedException {
        String heldKey = heir.keys().of(held.owner());
        TxnRequest.Builder request = TxnRequest.newBuilder()
                .addCompare(Ops.createdAt(heldKey, held.token()))
                .addCompare(Ops.absent(heir.key()))
                .addCompare(Ops.absent(heir.marker()))
                .addAllSuccess(clearQueue(heldKey, heir))
                .mergeFrom(ClaimWrites.create(heir).build())
                .addFailure(Ops.get(heir.key()));
        long sent = settings.now();
        Result result = claims.create(heir, request, true, limit);
        if (!result.succeeded()) {
            List<Entry> key = result.reads().get(0);
            if (!heir.isShownBy(key)
                    && (key.isEmpty() || key.get(0).leaseId() != heir.lease().id())) {
                // If an earlier request took over, its keys end by themselves.
                if (heir.token() == 0) {
                    claims.forget(heir);
                }
                return notAdopted(heir);
            }
            heir.seen(key.get(0).created(), sent);
        }
        dropReplaced(held);
        Optional<Grant> confirmed = confirm(heir, retry, limit);
        if (confirmed.isPresent()) {
            return confirmed;
        }
        // The heir's key has ended since. Its grant still tells the caller that the held claim was replaced.
        return result.succeeded() ? Optional.of(heir.grant(settings.now())) : notAdopted(heir);
    }

    /** An empty result says that the call left the held claim alone, which an unanswered request may not have done. */
    private static Optional<Grant> notAdopted(ClaimState heir) throws StoreFailure {
        if (heir.isInDoubt()) {
            throw StoreFailure.temporary(
                    "an earlier request got no response and may have ended the held claim", "retry", Effect.POSSIBLE);
        }
        return Optional.empty();
    }

    /**
     * Deletes every key of the name. Waiters must rejoin, because their tokens would be smaller than the heir's.
     *
     * <p><b>The order matters.</b> A waiter takes the lock when its watch reports the deletion of the last key ahead,
     * so it must see its own key deleted before the held one. The ranges leave out the heir's keys, because etcd
     * refuses a transaction whose puts and deletes overlap.
     */
    private static List<RequestOp> clearQueue(String heldKey, ClaimState heir) {
        StoredLayout keys = heir.keys();
        List<RequestOp> deletes =
                new ArrayList<>(Ops.deleteExcept(keys.start(), keys.endOfClaims(), heldKey, heir.key()));
        deletes.add(Ops.delete(heldKey));
        deletes.addAll(Ops.deleteExcept(keys.endOfClaims(), keys.end(), heir.marker()));
        return deletes;
    }

    private void dropReplaced(Grant held) {
        ClaimState replaced = claims.get(held.claim());
        if (replaced != null && replaced.token() == held.token()) {
            replaced.markOver();
            // A claim with unanswered creates stays, so that the keeper cancels them.
            if (!replaced.isInDoubt()) {
                claims.forget(replaced);
            }
        }
    }

    /**
     * Turns the heir's key into a grant. On a {@code retry}, the etcd lease is from an earlier call and is renewed
     * first.
     */
    private Optional<Grant> confirm(ClaimState heir, boolean retry, Deadline limit)
            throws StoreFailure, InterruptedException {
        QueueEntry entry = new QueueEntry(settings, requests, pool, claims, quarantine, heir);
        if (retry) {
            claims.pinMarker(heir, limit);
            long sent = settings.now();
            heir.lease().answered(sent, requests.keepAlive(heir.lease().id()).await(limit));
            QueueView view = entry.read(limit);
            if (view == null || !view.isFirst()) {
                return Optional.empty();
            }
        }
        return Optional.ofNullable(entry.grant(limit)).flatMap(Attempt::grant);
    }
}
