package dev.mortise.lock.spring.internal.store;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.Stakes;
import dev.mortise.lock.spring.internal.Mocks;
import dev.mortise.lock.spring.internal.MortiseConfigurationException;
import dev.mortise.lock.spring.internal.MortiseProperties;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;

/** Connects every client at start-up, and checks its stakes. */
public final class ClientChecks implements SmartInitializingSingleton {
    private static final Logger LOG = System.getLogger("dev.mortise.lock.spring");

    private final ConfigurableListableBeanFactory beans;
    private final MortiseProperties properties;

    public ClientChecks(ConfigurableListableBeanFactory beans, MortiseProperties properties) {
        this.beans = beans;
        this.properties = properties;
    }

    @Override
    public void afterSingletonsInstantiated() {
        Map<String, LockClient> clients = new LinkedHashMap<>(beans.getBeansOfType(LockClient.class));
        clients.values().removeIf(Mocks::isMock);
        if (properties.testMode()) {
            return;
        }
        clients.values()
                .forEach(client -> client.guarantees()
                        .contradiction()
                        .ifPresent(what -> System.getLogger("dev.mortise.lock")
                                .log(Level.WARNING, client + ": " + what + "; use it for low stakes only")));
        // A named store may be weaker, because only methods with lower stakes get it.
        properties.storeNames().forEach(store -> clients.remove(ClientFactory.beanName(store)));
        clients.values().forEach(client -> requireStakes(client, properties.stakes()));
        List<String> ignored = properties.store("").selectors();
        if (!ignored.isEmpty() && !clients.isEmpty() && !clients.containsKey(ClientFactory.DEFAULT_CLIENT)) {
            LOG.log(
                    Level.WARNING,
                    "the application's LockClient bean " + clients + " replaces the client of " + ignored.get(0)
                            + ", and @Locked uses it. To have both, declare that bean with @Bean(defaultCandidate = false),"
                            + " or its store under mortise.stores");
        }
    }

    private static void requireStakes(LockClient client, Stakes stakes) {
        if (client.guarantees().consistency().compareTo(stakes.least()) < 0) {
            throw new MortiseConfigurationException(
                    "mortise.stakes=" + stakes + " needs consistency " + stakes.least() + ", but " + client + " have "
                            + client.guarantees().consistency(),
                    "Lower mortise.stakes, or use " + Stores.sufficientFor(stakes) + ".",
                    null);
        }
    }
}
