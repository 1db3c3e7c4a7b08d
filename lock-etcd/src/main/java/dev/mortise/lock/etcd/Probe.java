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
import org.jspecify.annotations.Nullable;

/** Checks at connect that the servers form one cluster, which versions they run, and that the user may read. */
final class Probe {
    private static final Logger LOG = System.getLogger(Probe.class.getName());

    /** The first versions with the fix for etcd's issue 15247. */
    private static final int[] REPAIRED_3_4 = {3, 4, 31};

    private static final int[] REPAIRED_3_5 = {3, 5, 13};

    private final Set<String> versions = java.util.concurrent.ConcurrentHashMap.newKeySet();
    private final Connections connections;

    Probe(Connections connections) {
        this.connections = connections;
    }

    /** Returns whether all reached servers have that fix. Warns of unreachable servers; fails if none responds. */
    boolean run(String prefix, Deadline limit) throws StoreFailure, InterruptedException {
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
        boolean repaired = true;
        for (Map.Entry<Server, Future<StatusResponse>> one : asked.entrySet()) {
            Server server = one.getKey();
            try {
                StatusResponse answer = each.await(one.getValue());
                if (answer == null) {
                    throw Failures.late(server.shown(), false, null);
                }
                repaired &= isRepaired(server, answer.getVersion());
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
                    repaired = false;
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
        return repaired;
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

    private boolean isRepaired(Server server, String version) throws StoreFailure {
        int[] has = version(version);
        if (has == null) {
            LOG.log(
                    Level.WARNING,
                    connections.shown() + ": " + server.shown() + " is of a version that is none: " + version);
            return false;
        }
        if (before(has, new int[] {3, 4, 0})) {
            throw new StoreFailure(server.shown() + " is of version " + version, "use etcd 3.4 or later", false, null);
        }
        if (versions.add("etcd " + version) && isFaulty(has)) {
            LOG.log(
                    Level.WARNING,
                    connections.shown() + ": " + server.shown() + " is of version " + version
                            + ", in which a leader that was stopped"
                            + " or slow can end leases of a later one early, so that two hold a lock until the older"
                            + " renews. Use 3.4.31, 3.5.13, or later");
        }
        return !isFaulty(has);
    }

    /** The first three numbers, or null. */
    static int @Nullable [] version(String text) {
        java.util.regex.Matcher m = java.util.regex.Pattern.compile("(\\d{1,6})\\.(\\d{1,6})\\.(\\d{1,6}).*")
                .matcher(text);
        return m.matches()
                ? new int[] {Integer.parseInt(m.group(1)), Integer.parseInt(m.group(2)), Integer.parseInt(m.group(3))}
                : null;
    }

    /** Whether an old leader may still revoke leases: etcd's issue 15247. */
    static boolean isFaulty(int[] version) {
        return before(version, REPAIRED_3_4)
                || (!before(version, new int[] {3, 5, 0}) && before(version, REPAIRED_3_5));
    }

    private static boolean before(int[] one, int[] other) {
        return java.util.Arrays.compare(one, other) < 0;
    }
}
