package dev.mortise.lock.spring;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockListener;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.ClientOptions;
import dev.mortise.lock.jdbc.JdbcLocks;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Option;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import javax.sql.DataSource;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;

/** Connects the client that the properties describe. */
final class ClientFactory {
    private final MortiseProperties properties;
    private final ConfigurableListableBeanFactory beans;
    private final List<LockListener> listeners;

    ClientFactory(MortiseProperties properties, ConfigurableListableBeanFactory beans, List<LockListener> listeners) {
        this.properties = properties;
        this.beans = beans;
        this.listeners = listeners;
    }

    /** There is no default store: instances that fell back to different ones would not exclude each other. */
    LockClient connect(String beanName) {
        boolean hasUri = !properties.uri().isEmpty();
        boolean hasDataSource = !properties.dataSource().isEmpty();
        if (hasUri == hasDataSource) {
            throw new MortiseConfigurationException(
                    hasUri ? "Both mortise.uri and mortise.data-source are set" : "Mortise has no store",
                    "Set either mortise.uri, such as redis://cache or jdbc:postgresql://db/app, or mortise.data-source."
                            + dataSourceHint(),
                    null);
        }
        try {
            return hasUri
                    ? build(LockClient.builder(properties.uri(), properties.options()))
                    : overDataSource(beanName);
        } catch (IllegalArgumentException | LockStoreException e) {
            throw new MortiseConfigurationException(
                    "Mortise cannot use its store: " + e.getMessage(),
                    "Check " + (hasUri ? "mortise.uri" : "mortise.data-source") + " and mortise.options.",
                    e);
        }
    }

    private LockClient overDataSource(String beanName) {
        String name = properties.dataSource();
        if (!beans.containsBean(name) || !beans.isTypeMatch(name, DataSource.class)) {
            throw new MortiseConfigurationException(
                    "mortise.data-source names no DataSource bean",
                    "Give a bean's name, or put a URL in mortise.uri instead." + dataSourceHint(),
                    null);
        }
        beans.registerDependentBean(name, beanName); // The dependency makes the pool close after the client.
        Map<String, String> options = properties.options();
        Duration lease = take(options, ClientOptions.LEASE);
        boolean timeoutGiven = options.containsKey(ClientOptions.CALL_TIMEOUT.name());
        Duration timeout = take(options, ClientOptions.CALL_TIMEOUT);
        timeout = timeoutGiven ? timeout : Collections.min(List.of(timeout, lease.dividedBy(4)));
        Duration outageLimit = take(options, ClientOptions.OUTAGE_LIMIT);
        int epoch = take(options, ClientOptions.TOKEN_EPOCH);
        String label = take(options, ClientOptions.LABEL);
        LockBackend backend = JdbcLocks.table(
                beans.getBean(name, DataSource.class), options, BackendContext.of(System::nanoTime, timeout));
        try {
            return build(LockClient.builder(backend)
                    .lease(lease)
                    .callTimeout(timeout)
                    .outageLimit(outageLimit)
                    .tokenEpoch(epoch)
                    .label(label));
        } catch (RuntimeException e) {
            backend.close();
            throw e;
        }
    }

    private static <T> T take(Map<String, String> options, Option<T> option) {
        return option.parse(Objects.requireNonNullElse(options.remove(option.name()), option.fallback()));
    }

    private LockClient build(LockClient.Builder builder) {
        listeners.forEach(builder::listener);
        return builder.build();
    }

    private String dataSourceHint() {
        String[] names = beans.getBeanNamesForType(DataSource.class);
        return " This application's DataSource beans: " + (names.length == 0 ? "none" : String.join(", ", names)) + ".";
    }
}
