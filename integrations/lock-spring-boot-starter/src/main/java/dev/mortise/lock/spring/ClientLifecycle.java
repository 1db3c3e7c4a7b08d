package dev.mortise.lock.spring;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.Stakes;
import java.util.List;
import java.util.concurrent.Executor;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.annotation.ScheduledAnnotationBeanPostProcessor;

/** Checks each client's stakes at start-up, and makes it close after the executors whose tasks may use it. */
final class ClientLifecycle implements SmartInitializingSingleton {
    /** The web server needs no entry: it stops before any bean is destroyed. */
    private static final List<Class<?>> USERS =
            List.of(Executor.class, TaskScheduler.class, ScheduledAnnotationBeanPostProcessor.class);

    private final ConfigurableListableBeanFactory beans;
    private final Stakes stakes;

    ClientLifecycle(ConfigurableListableBeanFactory beans, Stakes stakes) {
        this.beans = beans;
        this.stakes = stakes;
    }

    @Override
    public void afterSingletonsInstantiated() {
        beans.getBeansOfType(LockClient.class).forEach((name, client) -> {
            requireStakes(client);
            for (Class<?> type : USERS) {
                for (String user : beans.getBeanNamesForType(type, false, false)) {
                    beans.registerDependentBean(name, user);
                }
            }
        });
    }

    private void requireStakes(LockClient client) {
        if (client.guarantees().consistency().compareTo(stakes.least()) < 0) {
            throw new MortiseConfigurationException(
                    "mortise.stakes=" + stakes + " needs consistency " + stakes.least() + ", but " + client + " have "
                            + client.guarantees().consistency(),
                    "Lower mortise.stakes, or use " + (stakes == Stakes.HIGH ? "" : "a database, Redlock, ")
                            + "etcd or ZooKeeper.",
                    null);
        }
        client.guarantees()
                .contradiction()
                .ifPresent(what -> System.getLogger("dev.mortise.lock")
                        .log(System.Logger.Level.WARNING, client + ": " + what + "; use it for low stakes only"));
    }
}
