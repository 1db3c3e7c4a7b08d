package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.internal.transport.Call;
import dev.mortise.lock.etcd.internal.transport.Requests;
import dev.mortise.lock.etcd.internal.transport.Transport.Result;
import dev.mortise.lock.internal.call.Combiner;
import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.internal.concurrent.Deadline;
import io.etcd.jetcd.api.RequestOp;
import io.etcd.jetcd.api.TxnRequest;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Sends concurrent writes as nested transactions of one request, which the servers commit once. Each has the result
 * that it would have alone. Thread-safe.
 */
final class CombinedWrites implements AutoCloseable {
    private static final int PER_REQUEST = 32;

    /** The second request is sent while the servers flush the first. */
    private static final int SENDERS = 2;

    /** The most comparisons, or operations per branch, of a nested transaction. They count toward the server's limit. */
    private static final int NESTED_OPERATIONS = 3;

    /** An idempotent transaction on the keys of one lock. Its second operation is a write. */
    static final class Write {
        private final String lock;
        private final TxnRequest request;
        private volatile boolean inDoubt;

        Write(StoredLayout keys, TxnRequest.Builder request) {
            lock = keys.start();
            this.request = request.build();
        }

        /** Whether a copy of the request, other than the one that gave the result, may take effect at any time. */
        boolean isInDoubt() {
            return inDoubt;
        }
    }

    private final Requests requests;
    private final Combiner<Write, Result> combiner;

    CombinedWrites(Settings settings, Requests requests) {
        this.requests = requests;
        combiner =
                new Combiner<>("mortise-etcd-batch", SENDERS, settings.context().callTimeout(), this::sendAll);
    }

    /** @param alone whether the write must have a request of its own */
    Result send(Write write, boolean alone, Deadline limit) throws StoreFailure, InterruptedException {
        int most = Math.min(PER_REQUEST, requests.maxOperations() - NESTED_OPERATIONS);
        if (alone || most < 2) {
            return sendAlone(write, limit);
        }
        int bytes = Math.max(write.request.getSerializedSize(), Combiner.BATCH_BYTES / most + 1);
        try {
            return combiner.call(write, bytes, limit, () -> sendAlone(write, limit));
        } catch (StoreFailure e) {
            write.inDoubt |= e.isUnavailable() && e.mayHaveTakenEffect();
            throw e;
        }
    }

    private Result sendAlone(Write write, Deadline limit) throws StoreFailure, InterruptedException {
        Call<Result> call = requests.txn(write.request);
        try {
            return call.await(limit);
        } finally {
            write.inDoubt |= call.leftUnanswered();
        }
    }

    private List<Optional<Result>> sendAll(List<Write> writes, Deadline limit)
            throws StoreFailure, InterruptedException {
        // etcd evaluates all comparisons before any write, and gives all new keys one revision. Two claims of one lock
        // would both be first, so the second is sent alone.
        Map<String, Write> byLock = new HashMap<>();
        List<Write> parts = new ArrayList<>();
        TxnRequest.Builder request = TxnRequest.newBuilder();
        for (Write write : writes) {
            if (byLock.putIfAbsent(write.lock, write) == null) {
                parts.add(write);
                request.addSuccess(RequestOp.newBuilder().setRequestTxn(write.request));
                // The outer transaction has no comparison, so its failure branch never runs. etcd 3.4 checks neither
                // rights nor the quota inside a nested transaction, so one write of each part is repeated here, where
                // the server does check it.
                request.addFailure(write.request.getSuccess(1));
            }
        }
        Call<Result> call = requests.txn(request);
        try {
            List<Result> results = call.await(limit).nested();
            return writes.stream()
                    .map(write -> Optional.of(parts.indexOf(write))
                            .filter(i -> i >= 0)
                            .map(results::get))
                    .toList();
        } catch (StoreFailure e) {
            if (e.isUnavailable() || e.mayHaveTakenEffect()) {
                throw e;
            }
            // The cause may be one claim's, such as its lease or its rights.
            return Collections.nCopies(writes.size(), Optional.empty());
        } finally {
            if (call.leftUnanswered()) {
                parts.forEach(part -> part.inDoubt = true);
            }
        }
    }

    @Override
    public void close() {
        combiner.close();
    }
}
