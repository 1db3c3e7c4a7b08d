package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.Wire.Beat;
import dev.mortise.lock.etcd.Wire.Proof;
import io.etcd.jetcd.api.LeaseKeepAliveRequest;
import io.etcd.jetcd.api.LeaseKeepAliveResponse;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/** The stream for lease keep-alives. It matches responses to requests by lease and order. */
final class KeepAliveStream extends SharedStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse> {
    /** Pending requests by lease, oldest first. Responses arrive in that order. */
    private final Map<Long, Deque<CompletableFuture<Proof>>> waiting = new HashMap<>();

    KeepAliveStream(Connections connections, Current<KeepAliveStream> current) {
        super(connections, current);
    }

    @Override
    String what() {
        return "keep-alives";
    }

    Beat beat(long lease) {
        CompletableFuture<Proof> answer = new CompletableFuture<>();
        synchronized (lock) {
            if (isOver()) {
                answer.complete(Proof.NONE);
            } else {
                waiting.computeIfAbsent(lease, id -> new ArrayDeque<>()).add(answer);
                if (!send(LeaseKeepAliveRequest.newBuilder().setID(lease).build())) {
                    answer.complete(Proof.NONE);
                }
            }
        }
        long sent = System.nanoTime();
        return limit -> {
            try {
                Proof proof = limit.await(answer);
                if (proof == null) {
                    hasNotAnswered(sent);
                    return Proof.NONE;
                }
                return proof;
            } catch (ExecutionException e) {
                throw new IllegalStateException(e);
            }
        };
    }

    @Override
    void take(LeaseKeepAliveResponse answer) {
        CompletableFuture<Proof> first;
        synchronized (lock) {
            Deque<CompletableFuture<Proof>> those = waiting.get(answer.getID());
            first = those == null ? null : those.poll();
            if (those != null && those.isEmpty()) {
                waiting.remove(answer.getID());
            }
        }
        if (first != null) {
            first.complete(new Proof(answer.getTTL(), answer.getHeader().getRaftTerm()));
        }
    }

    @Override
    Runnable drop() {
        List<CompletableFuture<Proof>> left = new ArrayList<>();
        waiting.values().forEach(left::addAll);
        waiting.clear();
        return () -> left.forEach(each -> each.complete(Proof.NONE));
    }
}
