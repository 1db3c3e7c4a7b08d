package dev.mortise.lock.redlock;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.redlock.Node.Silence;
import dev.mortise.lock.spi.BackendContext;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Checks at connect that a majority responds, and that each server is an independent master with safe settings. */
final class Probe {
    private static final int PROBES = 3;

    private final Set<String> versions = new HashSet<>();
    private final String store;
    private final BackendContext context;

    Probe(String store, BackendContext context) {
        this.store = store;
        this.context = context;
    }

    Set<String> versions() {
        return versions;
    }

    /** Tolerates an unreachable minority, but no unsuitable server. */
    void run(String tried, List<RedisNode> nodes) {
        // A JVM that has just begun can be too slow for the node timeout.
        for (int tries = 1; !probe(tried, nodes, tries == PROBES); tries++) {
            System.getLogger("dev.mortise.lock.redlock").log(System.Logger.Level.DEBUG, store + ": asked once more");
        }
    }

    private boolean probe(String tried, List<RedisNode> nodes, boolean last) {
        List<CompletableFuture<Map<String, String>>> asked = new ArrayList<>();
        nodes.forEach(node -> asked.add(node.info()));
        StringJoiner silent = new StringJoiner("; ");
        int answers = 0;
        for (int i = 0; i < nodes.size(); i++) {
            String name = nodes.get(i).name();
            try {
                check(name, asked.get(i).get(5 * TimeUnit.NANOSECONDS.toMillis(nanosOfCall()), TimeUnit.MILLISECONDS));
                answers++;
            } catch (ExecutionException e) {
                Throwable cause = Failures.cause(e.getCause() == null ? e : e.getCause());
                String why = cause instanceof Silence ? String.valueOf(cause.getMessage()) : cause.toString();
                if (why.startsWith("is the same server as")) {
                    throw refuse(name + " " + why, "name independent servers");
                }
                silent.add(name + ": " + why);
            } catch (TimeoutException e) {
                silent.add(name + ": no answer");
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw refuse(tried + ": interrupted", "try again");
            }
        }
        if (answers < nodes.size() / 2 + 1) {
            if (!last) {
                return false;
            }
            throw new StoreFailure(
                            Failures.isPermanent(silent.toString())
                                    ? StoreFailure.Kind.OTHER
                                    : StoreFailure.Kind.UNAVAILABLE,
                            answers + " of " + nodes.size() + " servers answered, no majority (" + silent + ")",
                            "check that the servers run and can be reached, and user and password",
                            false,
                            null)
                    .toException(store, tried);
        }
        if (answers < nodes.size()) {
            System.getLogger("dev.mortise.lock.redlock")
                    .log(System.Logger.Level.WARNING, store + ": goes on without a minority (" + silent + ")");
        }
        return true;
    }

    private long nanosOfCall() {
        return Math.min(context.callTimeout().toNanos(), Duration.ofMinutes(1).toNanos());
    }

    private void check(String name, Map<String, String> info) {
        String role = info.getOrDefault("role", "master");
        if (!role.equals("master")) {
            throw refuse(
                    name + " is a " + role + ", not a master",
                    "name masters only; a replica that takes over would not know what its master has promised");
        }
        String version = info.getOrDefault("redis_version", "0");
        String[] parts = version.split("\\.", -1);
        int major = number(parts, 0);
        if (major < 6 || (major == 6 && number(parts, 1) < 2)) {
            throw refuse(name + " has version " + version, "use Redis 6.2 or later");
        }
        versions.add(info.containsKey("valkey_version") ? "Valkey " + info.get("valkey_version") : "Redis " + version);
        if ("1".equals(info.get("cluster_enabled"))) {
            throw refuse(name + " is part of a cluster", "name independent servers, which are in no cluster");
        }
        String policy = info.getOrDefault("maxmemory_policy", "noeviction");
        if (!policy.equals("noeviction")) {
            throw refuse(
                    name + " has maxmemory-policy " + policy + ", by which it may forget locks",
                    "set it to noeviction, or use a server of its own for locks");
        }
    }

    private static int number(String[] parts, int at) {
        try {
            return at < parts.length ? Integer.parseInt(parts[at]) : 0;
        } catch (NumberFormatException e) {
            return 0;
        }
    }

    private LockStoreException refuse(String what, String advice) {
        return new LockStoreException(store, what, advice, false, null);
    }
}
