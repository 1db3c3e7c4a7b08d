package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.Transport.Result;
import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.spi.Claim;
import io.etcd.jetcd.api.RequestOp;
import io.etcd.jetcd.api.TxnRequest;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * This client's claims that may have keys in the store, and the requests that create and remove those keys.
 * Thread-safe.
 */
final class Claims {
    private final Map<String, ClaimState> states = new ConcurrentHashMap<>();
    private final AtomicLong serials = new AtomicLong();
    private volatile boolean closed;
    private final Settings settings;
    private final Wire wire;
    private final LeasePool pool;

    Claims(Settings settings, Wire wire, LeasePool pool) {
        this.settings = settings;
        this.wire = wire;
        this.pool = pool;
    }

    @Nullable
    ClaimState get(Claim claim) {
        return states.get(settings.keys(claim.name()).of(claim.owner()));
    }

    boolean contains(String key) {
        return states.containsKey(key);
    }

    Collection<ClaimState> all() {
        return Collections.unmodifiableCollection(states.values());
    }

    /** Registers a claim on a lease. The caller must call {@link ClaimState#endAcquire}. */
    ClaimState add(Claim claim, Deadline limit) throws StoreFailure, InterruptedException {
        return add(claim, pool.take(Settings.seconds(claim), limit), false);
    }

    /** As {@link #add}, for a claim that is to replace a holder. */
    ClaimState addHeir(Claim claim, Deadline limit) throws StoreFailure, InterruptedException {
        return add(claim, pool.takeUnshared(Settings.seconds(claim), limit), true);
    }

    private ClaimState add(Claim claim, SharedLease lease, boolean heir) throws StoreFailure {
        String tombstone = StoredLayout.tombstone(settings.prefix(), lease.id(), serials.incrementAndGet());
        ClaimState state = new ClaimState(claim, settings.keys(claim.name()), lease, tombstone, heir, settings.now());
        if (states.putIfAbsent(state.key(), state) != null) {
            lease.freeKey();
            throw new StoreFailure(
                    "an acquire of this owner is in progress", "use a new claim for each attempt", true, null);
        }
        if (closed) {
            forget(state);
            throw StoreFailure.closed();
        }
        return state;
    }

    /** Sends a transaction that extends {@link ClaimState#create}. */
    Result create(ClaimState state, TxnRequest.Builder request, Deadline limit)
            throws StoreFailure, InterruptedException {
        state.beginCreate();
        SharedLease.KeepAlive keepAlive = state.lease().unconfirmed();
        long sent = settings.now();
        Call<Result> call = wire.txn(request);
        try {
            Result result = call.await(limit);
            state.lease().confirm(keepAlive, result.term());
            if (result.succeeded()) {
                state.seen(result.revision(), sent);
            }
            return result;
        } catch (Failures.LeaseGone e) {
            state.lease().markGone();
            throw e;
        } finally {
            if (!call.leftUnanswered()) {
                state.createAnswered();
            }
        }
    }

    /**
     * Deletes the claim's keys. The delete is conditional, so that a delayed copy spares the keys of an owner that has
     * rejoined the queue.
     */
    void remove(ClaimState state, Deadline limit) throws StoreFailure, InterruptedException {
        state.markOver();
        if (state.isUnconfirmedHeir()) {
            forget(state);
            return;
        }
        settle(state, limit);
        long bound = state.revisionBound();
        wire.txn(TxnRequest.newBuilder()
                        .addCompare(Ops.createdBefore(state.key(), bound))
                        .addCompare(Ops.createdBefore(state.marker(), bound))
                        .addAllSuccess(deletes(state.keys(), state.claim())))
                .await(limit);
        forget(state);
    }

    /** Drops a claim whose create had no effect, unless an unanswered copy of it still may. */
    void abandon(ClaimState state, Deadline limit) throws StoreFailure, InterruptedException {
        if (state.isInDoubt()) {
            remove(state, limit);
        } else {
            forget(state);
        }
    }

    /** Ensures that no create request of an ended claim takes effect from now on. */
    void settle(ClaimState state, Deadline limit) throws StoreFailure, InterruptedException {
        if (state.revisionBound() != 0) {
            return;
        }
        RequestOp read = Ops.get(state.key());
        Result result;
        try {
            result = wire.txn(List.of(state.isInDoubt() ? state.cancelCreates() : read))
                    .await(limit);
        } catch (Failures.LeaseGone e) {
            result = wire.txn(List.of(read)).await(limit);
        }
        state.boundBy(result.revision() + 1);
    }

    static List<RequestOp> deletes(StoredLayout keys, Claim claim) {
        return List.of(Ops.delete(keys.of(claim.owner())), Ops.delete(keys.marker(claim.owner())));
    }

    /** Drops a claim that has no keys. A tombstone keeps the claim's place on the lease, which bounds their number. */
    void forget(ClaimState state) {
        if (states.remove(state.key(), state) && !state.isInDoubt()) {
            state.lease().freeKey();
        }
    }

    boolean isClosed() {
        return closed;
    }

    /** Refuses new claims, and returns those that no holder relies on. */
    List<ClaimState> close() {
        closed = true;
        return states.values().stream()
                .filter(state -> state.endUnlessHeld(settings.now()) && !state.isUnconfirmedHeir())
                .toList();
    }
}
