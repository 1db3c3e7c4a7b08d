package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.Transport.Result;
import dev.mortise.lock.etcd.Transport.Ttl;
import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import io.etcd.jetcd.api.RangeRequest;
import io.etcd.jetcd.api.RequestOp;
import io.etcd.jetcd.api.TxnRequest;
import java.util.List;

/**
 * Starts {@link Call}s on a transport.
 *
 * @param resendAfter the nanoseconds without a response after which a request is resent
 */
record Requests(Transport transport, long resendAfter) {

    /** Operations per transaction. etcd allows 128 by default. */
    static final int BATCH = 100;

    Call<Result> txn(TxnRequest.Builder request) {
        TxnRequest built = request.build();
        return new Call<>(transport, resendAfter, () -> transport.txn(built));
    }

    /** A transaction without conditions. */
    Call<Result> txn(List<RequestOp> operations) {
        return txn(TxnRequest.newBuilder().addAllSuccess(operations));
    }

    List<Entry> read(RangeRequest.Builder range, Deadline limit) throws StoreFailure, InterruptedException {
        return txn(List.of(Ops.get(range))).await(limit).reads().get(0);
    }

    Call<Ttl> grant(long seconds) {
        return new Call<>(transport, resendAfter, () -> transport.grant(seconds));
    }

    Call<Ttl> keepAlive(long lease) {
        return new Call<>(transport, resendAfter, () -> transport.keepAlive(lease));
    }

    Call<Ttl> timeToLive(long lease) {
        return new Call<>(transport, resendAfter, () -> transport.timeToLive(lease));
    }

    Call<List<String>> keysOf(long lease) {
        return new Call<>(transport, resendAfter, () -> transport.keysOf(lease));
    }

    String shown() {
        return transport.shown();
    }
}
