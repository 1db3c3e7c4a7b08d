package dev.mortise.lock.spring.internal.actuator;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.call.Overview;
import dev.mortise.lock.spi.Holder;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.boot.actuate.autoconfigure.endpoint.condition.ConditionalOnAvailableEndpoint;
import org.springframework.boot.actuate.endpoint.annotation.Endpoint;
import org.springframework.boot.actuate.endpoint.annotation.ReadOperation;
import org.springframework.boot.actuate.endpoint.annotation.Selector;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** The read-only Actuator endpoint {@code mortise}. It omits owner ids, because one can take over a lock with its token. */
@Endpoint(id = "mortise")
public final class LocksEndpoint {
    private static final int LIMIT = 100;

    private final ListableBeanFactory beans;

    LocksEndpoint(ListableBeanFactory beans) {
        this.beans = beans;
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(
            name = "org.springframework.boot.actuate.autoconfigure.endpoint.condition.ConditionalOnAvailableEndpoint")
    public static final class Registration {
        @Bean
        @ConditionalOnAvailableEndpoint
        LocksEndpoint mortiseEndpoint(ListableBeanFactory beans) {
            return new LocksEndpoint(beans);
        }
    }

    @ReadOperation
    public Map<String, Object> all() {
        return withPrefix();
    }

    /** The segments of the path are joined with slashes, because a lock's name may contain them. */
    @ReadOperation
    public Map<String, Object> withPrefix(@Selector(match = Selector.Match.ALL_REMAINING) String... prefix) {
        Map<String, Object> clients = new TreeMap<>();
        beans.getBeansOfType(LockClient.class)
                .forEach((name, client) -> clients.put(name, describe(client, String.join("/", prefix))));
        return clients;
    }

    private static Map<String, Object> describe(LockClient client, String prefix) {
        Map<String, Object> result = new LinkedHashMap<>();
        result.put("store", client.toString());
        try {
            Overview overview = Overview.of(most -> client.holders(prefix, most), LIMIT);
            result.put(
                    "locks",
                    overview.locks().stream().map(LocksEndpoint::describe).toList());
            result.put("truncated", overview.truncated());
            if (overview.mayOmitHeld()) {
                result.put("warning", "held locks may be missing among so many entries; give a prefix");
            }
        } catch (LockStoreException | IllegalStateException | IllegalArgumentException e) {
            result.put("error", String.valueOf(e.getMessage()));
        }
        return result;
    }

    private static Map<String, Object> describe(Map.Entry<String, Holder> lock) {
        Holder holder = lock.getValue();
        Map<String, Object> fields = new TreeMap<>(Map.of(
                "name", lock.getKey(),
                "state", holder.state().name().toLowerCase(Locale.ROOT),
                "label", holder.label(),
                "token", Long.toString(holder.token()),
                "remainingMillis", holder.rest().toMillis()));
        holder.since().ifPresent(since -> fields.put("since", since.toString()));
        return fields;
    }
}
