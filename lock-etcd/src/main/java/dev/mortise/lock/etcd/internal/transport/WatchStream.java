package dev.mortise.lock.etcd.internal.transport;

import dev.mortise.lock.internal.concurrent.Threads;
import io.etcd.jetcd.api.Event;
import io.etcd.jetcd.api.WatchCancelRequest;
import io.etcd.jetcd.api.WatchCreateRequest;
import io.etcd.jetcd.api.WatchRequest;
import io.etcd.jetcd.api.WatchResponse;
import io.grpc.ClientCall;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * The gRPC stream that all watches share. It routes events to each watch, and ends all watches when it breaks.
 * Thread-safe; listeners run without its monitor.
 */
final class WatchStream implements StreamObserver<WatchResponse> {
    private static final Logger LOG = System.getLogger(WatchStream.class.getName());

    /** Watches without an id yet. The create responses arrive in this order. */
    private final Deque<Subscription> requested = new ArrayDeque<>();

    private final Map<Long, Subscription> active = new HashMap<>();
    private final AtomicBoolean over = new AtomicBoolean();
    private final ClientCall<WatchRequest, WatchResponse> call;
    private final int position;
    private final ClusterId cluster;

    WatchStream(ClientCall<WatchRequest, WatchResponse> call, int position, ClusterId cluster) {
        this.call = call;
        this.position = position;
        this.cluster = cluster;
    }

    private final class Subscription {
        final KeyWatch keyWatch = new KeyWatch(closed -> remove(this));
        final KeyWatch.@Nullable DeletionListener listener;
        long id = -1;
        boolean unwanted;

        Subscription(KeyWatch.@Nullable DeletionListener listener) {
            this.listener = listener;
        }

        void deliver(WatchResponse response) {
            if (response.getCreated()) {
                if (listener != null) {
                    listener.begun(response.getHeader().getRevision());
                }
                keyWatch.begin();
            }
            for (Event event : response.getEventsList()) {
                if (listener != null) {
                    listener.deleted(
                            event.getKv().getKey().toStringUtf8(), event.getKv().getModRevision());
                }
                keyWatch.fire();
            }
        }

        void end() {
            if (listener != null) {
                listener.ended();
            }
            keyWatch.end();
        }
    }

    void start() {
        ClientCalls.asyncBidiStreamingCall(call, this);
    }

    /** Whether this stream is open and goes to the server in use. */
    boolean serves(int current) {
        return position == current && !over.get();
    }

    /** Watches from the current revision, because etcd delivers past events only every 100 ms. */
    KeyWatch watch(WatchCreateRequest.Builder request, KeyWatch.@Nullable DeletionListener listener) {
        Subscription subscription = new Subscription(listener);
        synchronized (this) {
            if (!over.get()) {
                requested.add(subscription);
                call.sendMessage(WatchRequest.newBuilder()
                        .setCreateRequest(request.addFilters(WatchCreateRequest.FilterType.NOPUT))
                        .build());
                return subscription.keyWatch;
            }
        }
        subscription.end();
        return subscription.keyWatch;
    }

    private synchronized void remove(Subscription subscription) {
        subscription.unwanted = true;
        if (active.remove(subscription.id, subscription) && !over.get()) {
            call.sendMessage(WatchRequest.newBuilder()
                    .setCancelRequest(WatchCancelRequest.newBuilder().setWatchId(subscription.id))
                    .build());
        }
    }

    @Override
    public void onNext(WatchResponse response) {
        if (!cluster.accepts(response.getHeader().getClusterId())) {
            cancel();
            return;
        }
        Subscription subscription = subscriptionOf(response);
        if (subscription == null) {
            return;
        }
        if (response.getCanceled()) {
            // A stream keeps its first auth token, which may be stale. Closed watches are no longer listed.
            LOG.log(Level.DEBUG, "the server cancelled a watch: " + response.getCancelReason());
            cancel();
            subscription.end();
        } else {
            subscription.deliver(response);
        }
    }

    private synchronized @Nullable Subscription subscriptionOf(WatchResponse response) {
        if (!response.getCreated()) {
            return active.get(response.getWatchId());
        }
        Subscription created = requested.poll();
        if (created != null && !response.getCanceled()) {
            created.id = response.getWatchId();
            active.put(created.id, created);
            if (created.unwanted) {
                remove(created);
            }
        }
        return created;
    }

    @Override
    public void onError(Throwable failure) {
        LOG.log(Level.DEBUG, "the watch stream ended", failure);
        end();
    }

    @Override
    public void onCompleted() {
        end();
    }

    synchronized void cancel() {
        end();
        call.cancel("no longer needed", null);
    }

    /** Uses a new thread, because gRPC can report the end of a stream inside any call, under that caller's locks. */
    private void end() {
        if (!over.getAndSet(true)) {
            Threads.start("mortise-etcd-end", () -> drain().forEach(Subscription::end));
        }
    }

    private synchronized List<Subscription> drain() {
        List<Subscription> all = new ArrayList<>(active.values());
        all.addAll(requested);
        active.clear();
        requested.clear();
        return all;
    }
}
