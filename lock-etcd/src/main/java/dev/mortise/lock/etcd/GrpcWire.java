package dev.mortise.lock.etcd;

import com.google.protobuf.ByteString;
import dev.mortise.lock.etcd.Connections.Reply;
import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import io.etcd.jetcd.api.Compare;
import io.etcd.jetcd.api.DeleteRangeRequest;
import io.etcd.jetcd.api.KVGrpc;
import io.etcd.jetcd.api.KeyValue;
import io.etcd.jetcd.api.LeaseGrantRequest;
import io.etcd.jetcd.api.LeaseGrantResponse;
import io.etcd.jetcd.api.LeaseGrpc;
import io.etcd.jetcd.api.LeaseRevokeRequest;
import io.etcd.jetcd.api.LeaseTimeToLiveRequest;
import io.etcd.jetcd.api.PutRequest;
import io.etcd.jetcd.api.RangeRequest;
import io.etcd.jetcd.api.RangeResponse;
import io.etcd.jetcd.api.RequestOp;
import io.etcd.jetcd.api.TxnRequest;
import io.etcd.jetcd.api.TxnResponse;
import io.etcd.jetcd.api.WatchCreateRequest;
import io.etcd.jetcd.api.WatchGrpc;
import io.grpc.CallOptions;
import io.grpc.stub.ClientCalls;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Builds etcd's requests from jetcd's generated classes, and sends them over our own {@link Connections}.
 *
 * <p>jetcd's client opens a stream per keep-alive or sends them on its own schedule, cannot compare ranges, and stays
 * with an unresponsive server while the connection lasts.
 */
final class GrpcWire implements Wire {
    private static final Logger LOG = System.getLogger(GrpcWire.class.getName());

    private final SharedStream.Current<KeepAliveStream> beats = new SharedStream.Current<>();
    private final SharedStream.Current<WatchStream> watches = new SharedStream.Current<>();
    private final Probe probe;
    private final Connections connections;

    GrpcWire(Connections connections) {
        this.connections = connections;
        probe = new Probe(connections);
    }

    @Override
    public String shown() {
        return connections.shown();
    }

    private static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }

    private static RequestOp op(RangeRequest range) {
        return RequestOp.newBuilder().setRequestRange(range).build();
    }

    private static RequestOp removal(StoredLayout keys, String owner) {
        return RequestOp.newBuilder()
                .setRequestDeleteRange(DeleteRangeRequest.newBuilder()
                        .setKey(bytes(keys.of(owner)))
                        .setPrevKv(true))
                .build();
    }

    private static RequestOp put(String key, String value, long lease) {
        return RequestOp.newBuilder()
                .setRequestPut(PutRequest.newBuilder()
                        .setKey(bytes(key))
                        .setValue(bytes(value))
                        .setLease(lease))
                .build();
    }

    private static RangeRequest one(String key) {
        return RangeRequest.newBuilder().setKey(bytes(key)).build();
    }

    private static RangeRequest.Builder line(StoredLayout keys, RangeRequest.SortOrder order, int many) {
        return RangeRequest.newBuilder()
                .setKey(bytes(keys.start()))
                .setRangeEnd(bytes(keys.end()))
                .setSortTarget(RangeRequest.SortTarget.CREATE)
                .setSortOrder(order)
                .setLimit(many);
    }

    private static RangeRequest oldest(StoredLayout keys, int many) {
        return line(keys, RangeRequest.SortOrder.ASCEND, many).build();
    }

    private static Entry entry(KeyValue kv) {
        return new Entry(
                kv.getKey().toStringUtf8(), kv.getValue().toStringUtf8(), kv.getCreateRevision(), kv.getLease());
    }

    /** By a loop: this is in the way of each hand-over, and a JVM that is new takes its time over a stream. */
    private static List<Entry> entries(List<KeyValue> kvs) {
        List<Entry> all = new ArrayList<>(kvs.size());
        for (KeyValue each : kvs) {
            all.add(entry(each));
        }
        return all;
    }

    private static @Nullable Entry first(RangeResponse range) {
        return range.getKvsCount() == 0 ? null : entry(range.getKvs(0));
    }

    private static Line line(@Nullable Entry own, boolean made, List<KeyValue> before, long revision, long term) {
        return new Line(own, made, entries(before), before.size() > Line.NEAR ? 0 : revision, term);
    }

    @Override
    public Line enter(StoredLayout keys, String owner, String value, long lease, boolean ifFree, Deadline limit)
            throws StoreFailure, InterruptedException {
        String own = keys.of(owner);
        Compare.Builder condition = Compare.newBuilder()
                .setTarget(Compare.CompareTarget.CREATE)
                .setResult(Compare.CompareResult.EQUAL)
                .setCreateRevision(0)
                .setKey(bytes(ifFree ? keys.start() : own));
        if (ifFree) {
            // Of an empty range it holds, and of one with keys it does not.
            condition.setRangeEnd(bytes(keys.end()));
        }
        TxnRequest.Builder request = TxnRequest.newBuilder()
                .addCompare(condition)
                .addSuccess(put(own, value, lease))
                .addFailure(op(one(own)))
                .addFailure(op(oldest(keys, 1)));
        if (!ifFree) {
            // The own one, and one more than is told: then there may be others.
            request.addSuccess(
                    op(line(keys, RangeRequest.SortOrder.DESCEND, Line.NEAR + 2).build()));
        }
        TxnResponse answer = connections
                .call(KVGrpc.getTxnMethod(), request.build(), false, limit)
                .value();
        long term = answer.getHeader().getRaftTerm();
        if (answer.getSucceeded()) {
            Entry made = new Entry(own, value, answer.getHeader().getRevision(), lease);
            List<KeyValue> last = ifFree
                    ? List.of()
                    : answer.getResponses(1).getResponseRange().getKvsList();
            return line(made, true, last.subList(Math.min(1, last.size()), last.size()), made.created(), term);
        }
        Entry there = first(answer.getResponses(0).getResponseRange());
        Entry oldest = first(answer.getResponses(1).getResponseRange());
        return new Line(there, false, oldest != null && oldest.key().equals(own) ? null : oldest, term);
    }

    @Override
    public Line look(StoredLayout keys, String owner, long created, boolean here, Deadline limit)
            throws StoreFailure, InterruptedException {
        TxnRequest request = TxnRequest.newBuilder()
                .addSuccess(
                        op(one(keys.of(owner)).toBuilder().setSerializable(here).build()))
                .addSuccess(op(line(keys, RangeRequest.SortOrder.DESCEND, Line.NEAR + 1)
                        .setSerializable(here)
                        .setMaxCreateRevision(created - 1)
                        .build()))
                .build();
        TxnResponse answer =
                connections.call(KVGrpc.getTxnMethod(), request, true, limit).value();
        return line(
                first(answer.getResponses(0).getResponseRange()),
                false,
                answer.getResponses(1).getResponseRange().getKvsList(),
                answer.getHeader().getRevision(),
                answer.getHeader().getRaftTerm());
    }

    private static @Nullable Entry removed(TxnResponse answer) {
        List<KeyValue> gone = answer.getResponses(1).getResponseDeleteRange().getPrevKvsList();
        return gone.isEmpty() ? null : entry(gone.get(0));
    }

    private static Left left(Reply<TxnResponse> answer) {
        return Left.of(
                removed(answer.value()),
                entries(answer.value().getResponses(0).getResponseRange().getKvsList()),
                answer.value().getHeader().getRaftTerm(),
                answer.again());
    }

    @Override
    public Left leave(StoredLayout keys, String owner, Deadline limit) throws StoreFailure, InterruptedException {
        TxnRequest request = TxnRequest.newBuilder()
                .addSuccess(op(oldest(keys, 2)))
                .addSuccess(removal(keys, owner))
                .build();
        return left(connections.call(KVGrpc.getTxnMethod(), request, true, limit));
    }

    @Override
    public Left pass(
            StoredLayout keys, String owner, long created, String next, String value, long lease, Deadline limit)
            throws StoreFailure, InterruptedException {
        TxnRequest request = TxnRequest.newBuilder()
                // Of all keys of a range it holds only if it does of each.
                .addCompare(Compare.newBuilder()
                        .setTarget(Compare.CompareTarget.CREATE)
                        .setResult(Compare.CompareResult.EQUAL)
                        .setCreateRevision(created)
                        .setKey(bytes(keys.start()))
                        .setRangeEnd(bytes(keys.end())))
                .addSuccess(put(keys.of(next), value, lease))
                .addSuccess(removal(keys, owner))
                .addFailure(op(oldest(keys, 2)))
                .addFailure(removal(keys, owner))
                .build();
        Reply<TxnResponse> reply = connections.call(KVGrpc.getTxnMethod(), request, false, limit);
        TxnResponse answer = reply.value();
        if (!answer.getSucceeded()) {
            return left(reply);
        }
        Entry own = removed(answer);
        Entry made = new Entry(keys.of(next), value, answer.getHeader().getRevision(), lease);
        return new Left(own, own, made, answer.getHeader().getRaftTerm(), false);
    }

    @Override
    public Found find(List<String> keys, Deadline limit) throws StoreFailure, InterruptedException {
        TxnRequest.Builder request = TxnRequest.newBuilder();
        keys.forEach(key -> request.addSuccess(op(one(key))));
        TxnResponse answer = connections
                .call(KVGrpc.getTxnMethod(), request.build(), true, limit)
                .value();
        List<Entry> found = new ArrayList<>();
        answer.getResponsesList()
                .forEach(each -> found.addAll(entries(each.getResponseRange().getKvsList())));
        return new Found(found, answer.getHeader().getRaftTerm());
    }

    @Override
    public @Nullable Entry oldest(StoredLayout keys, Deadline limit) throws StoreFailure, InterruptedException {
        return first(connections
                .call(KVGrpc.getRangeMethod(), oldest(keys, 1), true, limit)
                .value());
    }

    @Override
    public Granted grant(long seconds, Deadline limit) throws StoreFailure, InterruptedException {
        LeaseGrantResponse answer = connections
                .call(
                        LeaseGrpc.getLeaseGrantMethod(),
                        LeaseGrantRequest.newBuilder().setTTL(seconds).build(),
                        true,
                        limit)
                .value();
        if (!answer.getError().isEmpty() || answer.getTTL() <= 0) {
            throw new StoreFailure(
                    "no lease of " + seconds + " s: " + answer.getError(), "see the log of the server", false, null);
        }
        return new Granted(answer.getID(), answer.getTTL());
    }

    private static LeaseRevokeRequest revocation(long lease) {
        return LeaseRevokeRequest.newBuilder().setID(lease).build();
    }

    @Override
    public void revoke(long lease, Deadline limit) throws StoreFailure, InterruptedException {
        try {
            Reply<?> unused = connections.call(LeaseGrpc.getLeaseRevokeMethod(), revocation(lease), true, limit);
        } catch (LeaseGone e) {
            LOG.log(Level.DEBUG, "revoked before", e);
        }
    }

    @Override
    public CompletableFuture<?> revokeSoon(long lease) {
        CompletableFuture<Object> done = new CompletableFuture<>();
        CallOptions options = CallOptions.DEFAULT.withDeadlineAfter(10, TimeUnit.SECONDS);
        ClientCalls.asyncUnaryCall(
                connections.open(
                        connections.server(connections.position()), LeaseGrpc.getLeaseRevokeMethod(), options, false),
                revocation(lease),
                new io.grpc.stub.StreamObserver<io.etcd.jetcd.api.LeaseRevokeResponse>() {
                    @Override
                    public void onNext(io.etcd.jetcd.api.LeaseRevokeResponse value) {
                        done.complete(value);
                    }

                    @Override
                    public void onError(Throwable t) {
                        // It ends by itself.
                        LOG.log(Level.DEBUG, "revoke of a lease that nobody needs", t);
                        done.completeExceptionally(t);
                    }

                    @Override
                    public void onCompleted() {}
                });
        return done;
    }

    @Override
    public long left(long lease, Deadline limit) throws StoreFailure, InterruptedException {
        return connections
                .call(
                        LeaseGrpc.getLeaseTimeToLiveMethod(),
                        LeaseTimeToLiveRequest.newBuilder().setID(lease).build(),
                        true,
                        limit)
                .value()
                .getTTL();
    }

    @Override
    public Beat beat(long lease) {
        return beats.get(
                        () -> new KeepAliveStream(connections, beats),
                        flow -> flow.start(LeaseGrpc.getLeaseKeepAliveMethod()))
                .beat(lease);
    }

    @Override
    public Watching watch(String key) {
        return watches.get(() -> new WatchStream(connections, watches), flow -> flow.start(WatchGrpc.getWatchMethod()))
                .watch(WatchCreateRequest.newBuilder().setKey(bytes(key)), null);
    }

    @Override
    public Watching watch(StoredLayout keys, Departures to) {
        return watches.get(() -> new WatchStream(connections, watches), flow -> flow.start(WatchGrpc.getWatchMethod()))
                .watch(
                        WatchCreateRequest.newBuilder()
                                .setKey(bytes(keys.start()))
                                .setRangeEnd(bytes(keys.end())),
                        to);
    }

    @Override
    public void probe(String prefix, Deadline limit) throws StoreFailure, InterruptedException {
        probe.run(prefix, limit);
    }

    @Override
    public Set<String> versions() {
        return probe.versions();
    }

    @Override
    public boolean isClosed() {
        return connections.isClosed();
    }

    @Override
    public void close() {
        connections.close(() -> {
            beats.close();
            watches.close();
        });
    }
}
