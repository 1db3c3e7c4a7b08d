package dev.mortise.lock.redis.internal.connection;

import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.internal.call.StoreFailure;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.exceptions.JedisException;

/**
 * Picks a sentinel or Cluster node that responds. If none does, the error lists each server's reason, whereas Jedis
 * reports even a wrong password as "all sentinels down". Not thread-safe.
 */
final class Seeds {
    private final List<HostAndPort> configured;
    private final String failure;
    private final String defaultAdvice;
    private @Nullable HostAndPort lastGood;

    Seeds(List<HostAndPort> configured, String failure, String defaultAdvice) {
        this.configured = configured;
        this.failure = failure;
        this.defaultAdvice = defaultAdvice;
    }

    static Seeds ofCluster(List<HostAndPort> configured) {
        return new Seeds(
                configured, "no server returned the cluster topology", "check that the servers run and can be reached");
    }

    /** Returns the server that responded last, followed by the configured ones. */
    Set<HostAndPort> inOrder() {
        Set<HostAndPort> order = new LinkedHashSet<>();
        if (lastGood != null) {
            order.add(lastGood);
        }
        order.addAll(configured);
        return order;
    }

    /**
     * Returns the first result of {@code request} that is not a {@link JedisException}.
     *
     * @param discovered further servers to try
     * @param suspect tried last
     */
    <T> T first(Collection<HostAndPort> discovered, @Nullable HostAndPort suspect, Function<HostAndPort, T> request) {
        Set<HostAndPort> order = inOrder();
        order.addAll(discovered);
        if (suspect != null && order.remove(suspect)) {
            order.add(suspect);
        }
        List<String> reasons = new ArrayList<>();
        String advice = null;
        boolean permanent = !order.isEmpty();
        for (HostAndPort server : order) {
            try {
                T result = request.apply(server);
                lastGood = server;
                return result;
            } catch (JedisException e) {
                StoreFailure reason = Failures.beforeSending(e, server.toString());
                String text = String.valueOf(reason.getMessage());
                reasons.add(text.contains(server.toString()) ? text : server + " says " + text);
                permanent &= !reason.isTransient();
                if (advice == null && !reason.isUnavailable()) {
                    advice = reason.advice();
                }
            }
        }
        throw new ConnectFailure(new StoreFailure(
                permanent ? StoreFailure.Kind.OTHER : StoreFailure.Kind.TEMPORARY,
                failure + " (" + String.join("; ", reasons) + ")",
                advice == null ? defaultAdvice : advice,
                Effect.NONE));
    }
}
