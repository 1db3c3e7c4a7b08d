package dev.mortise.lock.etcd.internal.transport;

import dev.mortise.lock.etcd.internal.transport.Transport.Result;
import dev.mortise.lock.etcd.internal.transport.Transport.Ttl;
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
public record Requests(Transport transport, long resendAfter) {

    /** Operations per transaction. etcd allows 128 by default. */
    public static final int BATCH = 100;

    public Call<Result> txn(TxnRequest.Builder request) {
        TxnRequest built = request.build();
        return new Call<>(transport, resendAfter, () -> transport.txn(built));
    }

    /** A transaction without conditions. */
    public Call<Result> txn(List<RequestOp> operations) {
        return txn(TxnRequest.newBuilder().addAllSuccess(operations));
    }

    public List<Entry> read(RangeRequest.Builder range, Deadline limit) throws StoreFailure, InterruptedException {
        return txn(List.of(Ops.get(range))).await(limit).reads().get(0);
    }

    public Call<Ttl> grant(long seconds) {
        return new Call<>(transport, resendAfter, () -> transport.grant(seconds));
    }

    public Call<Ttl> keepAlive(long lease) {
        return new Call<>(transport, resendAfter, () -> transport.keepAlive(lease));
    }

    public Call<Ttl> timeToLive(long lease) {
        return new Call<>(transport, resendAfter, () -> transport.timeToLive(lease));
    }

    public Call<List<String>> keysOf(long lease) {
        return new Call<>(transport, resendAfter, () -> transport.keysOf(lease));
    }

    public String shown() {
        return transport.shown();
    }
}
