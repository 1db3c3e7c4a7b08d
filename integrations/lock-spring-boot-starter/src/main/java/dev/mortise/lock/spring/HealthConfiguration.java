package dev.mortise.lock.spring;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import java.util.LinkedHashMap;
import java.util.Map;
import org.springframework.boot.actuate.health.Health;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBooleanProperty;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingClass;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** The health indicator {@code mortise}, whose interface is in another package in each Boot line. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnBooleanProperty(name = "management.health.mortise.enabled", matchIfMissing = true)
final class HealthConfiguration {
    private static final String BEAN = "mortiseHealthIndicator";
    private static final String BOOT_3_INDICATOR = "org.springframework.boot.actuate.health.HealthIndicator";

    /** The result of one read, which takes no lock. */
    private record Probe(String status, Map<String, String> details) {
        static Probe of(LockClient client) {
            Map<String, String> details = new LinkedHashMap<>();
            details.put("store", client.toString());
            details.put("consistency", client.guarantees().consistency().name());
            try {
                boolean unused = client.holder("mortise-health").isPresent();
                return new Probe("UP", details);
            } catch (LockStoreException | IllegalStateException e) {
                details.put("error", String.valueOf(e.getMessage()));
                return new Probe("DOWN", details);
            }
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = BOOT_3_INDICATOR)
    static final class Boot3 {
        @Bean(BEAN)
        @ConditionalOnMissingBean(name = BEAN)
        HealthIndicator indicator(LockClient client) {
            return () -> {
                Probe probe = Probe.of(client);
                return Health.status(probe.status())
                        .withDetails(probe.details())
                        .build();
            };
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.boot.health.contributor.HealthIndicator")
    @ConditionalOnMissingClass(BOOT_3_INDICATOR)
    static final class Boot4 {
        @Bean(BEAN)
        @ConditionalOnMissingBean(name = BEAN)
        org.springframework.boot.health.contributor.HealthIndicator indicator(LockClient client) {
            return () -> {
                Probe probe = Probe.of(client);
                return org.springframework.boot.health.contributor.Health.status(probe.status())
                        .withDetails(probe.details())
                        .build();
            };
        }
    }
}
