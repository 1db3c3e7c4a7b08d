package dev.mortise.lock.spring;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockListener;
import dev.mortise.lock.micrometer.LockMetrics;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.sql.init.dependency.DependsOnDatabaseInitialization;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.Lazy;
import org.springframework.core.env.ConfigurableEnvironment;

/**
 * Configures a {@link LockClient} from the properties under {@code mortise}, unless the application has one. Every
 * {@link LockListener} bean listens to it. Also enables {@link Locked}, a health indicator and metrics.
 */
@AutoConfiguration
@Import({LockedConfiguration.class, HealthConfiguration.class})
public final class MortiseAutoConfiguration {
    private static final String CLIENT = "mortiseLockClient";

    MortiseAutoConfiguration() {}

    @Bean(CLIENT)
    @ConditionalOnMissingBean
    @DependsOnDatabaseInitialization
    LockClient lockClient(
            ConfigurableEnvironment environment,
            ConfigurableListableBeanFactory beans,
            ObjectProvider<LockListener> listeners) {
        return new ClientFactory(
                        new MortiseProperties(environment),
                        beans,
                        listeners.orderedStream().toList())
                .connect(CLIENT);
    }

    @Bean
    @Lazy(false)
    ClientLifecycle mortiseClientLifecycle(ConfigurableEnvironment environment, ConfigurableListableBeanFactory beans) {
        return new ClientLifecycle(beans, new MortiseProperties(environment).stakes());
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "io.micrometer.core.instrument.MeterRegistry")
    static final class Metrics {
        @Bean
        @ConditionalOnMissingBean
        LockMetrics mortiseLockMetrics() {
            return new LockMetrics();
        }
    }
}
