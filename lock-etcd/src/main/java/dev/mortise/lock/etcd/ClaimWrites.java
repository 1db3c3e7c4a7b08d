package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.internal.transport.Ops;
import dev.mortise.lock.spi.Claim;
import io.etcd.jetcd.api.RequestOp;
import io.etcd.jetcd.api.TxnRequest;
import java.util.List;

/** Builds the requests that create, move and delete a claim's key and marker. */
final class ClaimWrites {
    private ClaimWrites() {}

    /** A transaction that creates the key and its marker, unless {@link #cancelCreates} was applied. */
    static TxnRequest.Builder create(ClaimState state) {
        SharedLease lease = state.lease();
        String value = StoredLayout.value(lease.seconds());
        return TxnRequest.newBuilder()
                .addCompare(Ops.absent(state.tombstone()))
                .addSuccess(Ops.put(state.key(), value, lease.id()))
                .addSuccess(Ops.put(state.marker(), value, state.markerExpires() ? lease.id() : 0));
    }

    /** Writes the tombstone. It expires with the lease, and from then on a create fails for lack of that lease. */
    static RequestOp cancelCreates(ClaimState state) {
        return Ops.put(state.tombstone(), "", state.lease().id());
    }

    /** A transaction that attaches the key and its marker to other leases, if the key still exists. */
    static TxnRequest.Builder move(ClaimState state, long keyLeaseId, long markerLeaseId) {
        String value = StoredLayout.value(state.lease().seconds());
        return TxnRequest.newBuilder()
                .addCompare(Ops.createdAt(state.key(), state.token()))
                .addSuccess(Ops.put(state.key(), value, keyLeaseId))
                .addSuccess(Ops.put(state.marker(), value, markerLeaseId));
    }

    static List<RequestOp> deletes(StoredLayout keys, Claim claim) {
        return List.of(Ops.delete(keys.of(claim.owner())), Ops.delete(keys.marker(claim.owner())));
    }
}
