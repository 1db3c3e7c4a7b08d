package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.spring.integration.MortiseLockRegistry;
import dev.mortise.lock.spring.internal.MisuseException;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Lazy;
import org.springframework.integration.channel.QueueChannel;
import org.springframework.integration.config.EnableIntegration;
import org.springframework.integration.dsl.IntegrationFlow;
import org.springframework.integration.dsl.Pollers;
import org.springframework.integration.support.MessageBuilder;
import org.springframework.integration.support.locks.LockRegistry;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** An aggregator locks through the starter's client, inside the database transaction of its poller. */
class AggregatorTest extends Applications {
    enum Reference {
        DIRECT,
        LAZY,
        LAMBDA
    }

    @Configuration(proxyBeanMethods = false)
    @EnableIntegration
    static class Orders {
        final QueueChannel parts = new QueueChannel();

        @Bean
        LockRegistry<?> registry(@Qualifier("made") LockClient locks) {
            return new MortiseLockRegistry(locks);
        }

        @Bean
        IntegrationFlow aggregation(
                @Value("${reference}") Reference reference,
                LockRegistry<?> direct,
                @Lazy LockRegistry<?> lazy,
                PlatformTransactionManager transactions,
                JdbcTemplate jdbc) {
            LockRegistry<?> registry = switch (reference) {
                case DIRECT -> direct;
                case LAZY -> lazy;
                case LAMBDA -> key -> direct.obtain("tenant/" + key);
            };
            return IntegrationFlow.from(parts)
                    .aggregate(aggregator -> aggregator
                            .lockRegistry(registry)
                            .poller(Pollers.fixedDelay(10).receiveTimeout(10).transactional(transactions)))
                    .handle(group -> jdbc.update(
                            "INSERT INTO shipment VALUES (?, ?)",
                            group.getPayload().toString(),
                            TransactionSynchronizationManager.isActualTransactionActive()))
                    .get();
        }
    }

    @ParameterizedTest
    @EnumSource
    void thePartsBecomeOneGroup(Reference reference) {
        Orders orders = start(
                Orders.class,
                "reference=" + reference,
                "mortise.test-mode=true",
                "mortise.stores.made.uri=redis://localhost");
        jdbc.execute("CREATE TABLE shipment (parts text, in_transaction boolean)");

        for (String part : List.of("a", "b", "c")) {
            orders.parts.send(MessageBuilder.withPayload(part)
                    .setCorrelationId("order")
                    .setSequenceSize(3)
                    .build());
        }

        await().untilAsserted(() -> assertThat(
                        jdbc.queryForList("SELECT parts FROM shipment WHERE in_transaction", String.class))
                .containsExactly("[a, b, c]"));
        // The same registry refuses the application's own lock in a transaction.
        LockRegistry<?> registry = context.getBean(LockRegistry.class);
        assertThatThrownBy(() -> transaction.executeWithoutResult(
                        _ -> registry.obtain("own").lock()))
                .isInstanceOf(MisuseException.class);
    }
}
