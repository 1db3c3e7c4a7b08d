package dev.mortise.lock.etcd;

import com.google.protobuf.ByteString;
import dev.mortise.lock.etcd.Connections.Reply;
import dev.mortise.lock.etcd.Connections.Server;
import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import io.etcd.jetcd.api.KVGrpc;
import io.etcd.jetcd.api.MaintenanceGrpc;
import io.etcd.jetcd.api.RangeRequest;
import io.etcd.jetcd.api.StatusRequest;
import io.etcd.jetcd.api.StatusResponse;
import io.grpc.CallOptions;
import io.grpc.stub.ClientCalls;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/** Checks at connect that the servers form one cluster, which versions they run, and that the user may read. */
final class Probe {
    private static final Logger LOG = System.getLogger(Probe.class.getName());

    private final Set<String> versions = java.util.concurrent.ConcurrentHashMap.newKeySet();
    private final Connections connections;

    Probe(Connections connections) {
        this.connections = connections;
    }

    /** Warns of unreachable servers, and fails if none responds. */
    void run(String prefix, Deadline limit) throws StoreFailure, InterruptedException {
        // One attempt per server, so that an outage is reported at once.
        connections.logIn(connections.servers().size(), limit);
        Deadline most = limit.part(limit.left() / 4 * 3);
        Map<Server, Future<StatusResponse>> asked = new java.util.LinkedHashMap<>();
        for (Server server : connections.servers()) {
            CallOptions options = CallOptions.DEFAULT.withDeadlineAfter(Math.max(1, most.left()), TimeUnit.NANOSECONDS);
            asked.put(
                    server,
                    ClientCalls.futureUnaryCall(
                            connections.open(server, MaintenanceGrpc.getStatusMethod(), options, false),
                            StatusRequest.getDefaultInstance()));
        }
        // Once a server has responded, the others get only a short time.
        Deadline little = limit.part(connections.share());
        while (!most.isOver()
                && !asked.values().stream().allMatch(Future::isDone)
                && !(little.isOver() && asked.values().stream().anyMatch(Probe::isAnswered))) {
            most.pause(TimeUnit.MILLISECONDS.toNanos(1));
        }
        Deadline each = limit.part(0);
        StoreFailure silent = null;
        List<Server> reached = new ArrayList<>();
        List<String> unreached = new ArrayList<>();
        long cluster = 0;

        for (Map.Entry<Server, Future<StatusResponse>> one : asked.entrySet()) {
            Server server = one.getKey();
            try {
                StatusResponse answer = each.await(one.getValue());
                if (answer == null) {
                    throw Failures.late(server.shown(), false, null);
                }
                checkVersion(server, answer.getVersion());
                long its = answer.getHeader().getClusterId();
                if (!reached.isEmpty() && its != cluster) {
                    throw new StoreFailure(
                            server.shown() + " and " + reached.get(0).shown() + " belong to two clusters",
                            "name servers of one cluster only",
                            false,
                            null);
                }
                cluster = its;
                reached.add(server);
            } catch (ExecutionException e) {
                Throwable cause = e.getCause();
                StoreFailure trouble = connections.classify(cause == null ? e : cause, server, false);
                if (!trouble.isConnectionFailure()) {
                    // A user without the right to read the status may still lock.
                    LOG.log(Level.WARNING, connections.shown() + ": version not checked: " + trouble.getMessage());

                    reached.add(server);
                    continue;
                }
                unreached.add(trouble.getMessage());
                silent = silent == null || silent.isUnavailable() ? trouble : silent;
            } catch (StoreFailure e) {
                if (!e.isUnavailable()) {
                    throw e;
                }
                unreached.add(e.getMessage());
                silent = silent == null ? e : silent;
            }
        }
        if (reached.isEmpty() && silent != null) {
            throw silent;
        }
        if (!unreached.isEmpty()) {
            LOG.log(Level.WARNING, connections.shown() + ": not checked, because it cannot be reached: " + unreached);
        }
        connections.use(reached.get(0));
        // Whether this user may read here at all.
        Reply<?> unused = connections.call(
                KVGrpc.getRangeMethod(),
                RangeRequest.newBuilder()
                        .setKey(ByteString.copyFromUtf8(prefix + "//"))
                        .setRangeEnd(ByteString.copyFromUtf8(prefix + "/0"))
                        .setLimit(1)
                        .setKeysOnly(true)
                        .build(),
                true,
                limit);
    }

    Set<String> versions() {
        return Set.copyOf(versions);
    }

    private static boolean isAnswered(Future<?> future) {
        if (!future.isDone()) {
            return false;
        }
        try {
            Object unused = future.get();
            return true;
        } catch (ExecutionException | InterruptedException | java.util.concurrent.CancellationException e) {
            return false;
        }
    }

    private void checkVersion(Server server, String version) throws StoreFailure {
        if (version.matches("([0-2]|3\\.[0-3])\\..*")) {
            throw new StoreFailure(server.shown() + " is of version " + version, "use etcd 3.4 or later", false, null);
        }
        versions.add("etcd " + version);
    }
}
