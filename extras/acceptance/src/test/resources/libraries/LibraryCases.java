package org.example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.example.Cases.withMortise;
import static org.example.Cases.withoutMortise;
import static org.mockito.Mockito.RETURNS_SELF;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.verify;
import static org.mockito.Mockito.when;

import com.mongodb.client.MongoClient;
import com.mongodb.client.MongoClients;
import dev.mortise.lock.spring.Locked;
import java.io.IOException;
import java.sql.Connection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import javax.sql.DataSource;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.transaction.Transaction;
import org.apache.pulsar.client.api.transaction.TransactionBuilder;
import org.bson.Document;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.cache.autoconfigure.CacheAutoConfiguration;
import org.springframework.boot.data.jpa.autoconfigure.DataJpaRepositoriesAutoConfiguration;
import org.springframework.boot.data.neo4j.autoconfigure.DataNeo4jAutoConfiguration;
import org.springframework.boot.hibernate.autoconfigure.HibernateJpaAutoConfiguration;
import org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration;
import org.springframework.boot.jdbc.autoconfigure.DataSourceTransactionManagerAutoConfiguration;
import org.springframework.boot.neo4j.autoconfigure.Neo4jAutoConfiguration;
import org.springframework.boot.pulsar.autoconfigure.PulsarAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.transaction.autoconfigure.TransactionAutoConfiguration;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.cache.caffeine.CaffeineCacheManager;
import org.springframework.context.annotation.Bean;
import org.springframework.data.mongodb.MongoDatabaseFactory;
import org.springframework.data.mongodb.MongoTransactionManager;
import org.springframework.data.mongodb.core.MongoTemplate;
import org.springframework.data.mongodb.core.SimpleMongoClientDatabaseFactory;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.retry.annotation.Backoff;
import org.springframework.retry.annotation.EnableRetry;
import org.springframework.retry.annotation.Retryable;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.annotation.Transactional;

/** Applications that mostly do not call Mortise. Those with Pulsar and Neo4j have no server. */
public class LibraryCases {
    private static final String UNUSED_ADDRESS = "127.0.0.1:" + System.getProperty("unused-port");

    static class Unlocked {
        @Transactional
        public void failAfter(Runnable write) {
            write.run();
            throw new ArithmeticException();
        }
    }

    static class Deposits {
        @Locked(name = "account")
        @Transactional
        public void deposit() {}
    }

    private static ApplicationContextRunner withPulsar(Transaction transaction) {
        TransactionBuilder builder = mock(TransactionBuilder.class, RETURNS_SELF);
        when(builder.build()).thenReturn(CompletableFuture.completedFuture(transaction));
        PulsarClient client = mock();
        when(client.newTransaction()).thenReturn(builder);
        return withMortise(PulsarAutoConfiguration.class, TransactionAutoConfiguration.class)
                .withBean(PulsarClient.class, () -> client)
                .withPropertyValues(
                        "spring.pulsar.transaction.enabled=true",
                        "spring.pulsar.admin.service-url=http://" + UNUSED_ADDRESS);
    }

    public void pulsarAloneEnablesTransactions() {
        Transaction transaction = mock();
        when(transaction.abort()).thenReturn(CompletableFuture.completedFuture(null));
        withPulsar(transaction).withBean(Unlocked.class).run(beans -> {
            Unlocked work = beans.getBean(Unlocked.class);
            assertThatThrownBy(() -> work.failAfter(() -> {})).isInstanceOf(ArithmeticException.class);
            verify(transaction).abort();
        });
    }

    public void aMethodThatWouldGetOnlyPulsarsTransactionIsRefused() {
        withPulsar(mock())
                .withConfiguration(AutoConfigurations.of(
                        DataSourceAutoConfiguration.class, DataSourceTransactionManagerAutoConfiguration.class))
                .withBean(Deposits.class)
                .run(beans -> assertThat(beans)
                        .getFailure()
                        .hasMessageContainingAll("Deposits.deposit", "@Transactional(\"pulsarTransactionManager\")"));
    }

    @AutoConfiguration
    static class MongoLibrary {
        @Bean
        MongoClient mongo() {
            return MongoClients.create(System.getProperty("mongodb"));
        }

        @Bean
        MongoDatabaseFactory database(MongoClient mongo) {
            return new SimpleMongoClientDatabaseFactory(mongo, "shop");
        }

        @Bean
        MongoTransactionManager transactionManager(MongoDatabaseFactory database) {
            return new MongoTransactionManager(database);
        }
    }

    public void aLibrarysMongoTransactionRollsBack() {
        withMortise(MongoLibrary.class, TransactionAutoConfiguration.class)
                .withBean(Unlocked.class)
                .run(beans -> {
                    MongoTemplate mongo = new MongoTemplate(beans.getBean(MongoDatabaseFactory.class));
                    mongo.insert(new Document(), "orders");
                    Unlocked work = beans.getBean(Unlocked.class);
                    assertThatThrownBy(() -> work.failAfter(() -> mongo.insert(new Document(), "orders")))
                            .isInstanceOf(ArithmeticException.class);
                    assertThat(mongo.getCollection("orders").countDocuments()).isEqualTo(1);
                });
    }

    public void jpaKeepsItsManagerBesideNeo4j() {
        Class<?>[] both = {
            DataSourceAutoConfiguration.class,
            DataSourceTransactionManagerAutoConfiguration.class,
            HibernateJpaAutoConfiguration.class,
            DataJpaRepositoriesAutoConfiguration.class,
            Neo4jAutoConfiguration.class,
            DataNeo4jAutoConfiguration.class,
            TransactionAutoConfiguration.class
        };
        for (ApplicationContextRunner application : List.of(withoutMortise(both), withMortise(both))) {
            application
                    .withPropertyValues(
                            "spring.neo4j.uri=bolt://" + UNUSED_ADDRESS, "spring.data.jpa.repositories.enabled=false")
                    .run(beans -> assertThat(beans)
                            .getBean(TransactionManager.class)
                            .isInstanceOf(JpaTransactionManager.class));
        }
    }

    @AutoConfiguration
    static class DatabaseLibrary {
        @Bean
        @ConditionalOnMissingBean
        DataSource libraryDataSource() {
            return new DriverManagerDataSource("jdbc:h2:mem:library");
        }
    }

    public void aLibrarysDataSourceIsNotReplacedByAnEmbeddedOne() {
        withMortise(
                        DatabaseLibrary.class,
                        DataSourceAutoConfiguration.class,
                        DataSourceTransactionManagerAutoConfiguration.class,
                        TransactionAutoConfiguration.class)
                .run(beans -> assertThat(beans).getBeanNames(DataSource.class).containsExactly("libraryDataSource"));
    }

    public void aPoolWithPropertiesIsRefusedUntilItsTypeGivesItsIsolation() {
        Map.of("tomcat", "org.apache.tomcat.jdbc.pool.DataSource", "dbcp2", "org.apache.commons.dbcp2.BasicDataSource")
                .forEach((prefix, type) -> {
                    ApplicationContextRunner application = withMortise(DataSourceAutoConfiguration.class)
                            .withPropertyValues("spring.datasource." + prefix + ".default-transaction-isolation=8");
                    String remedy = "spring.datasource.type=" + type;
                    application.run(beans -> assertThat(beans).getFailure().hasMessageContaining(remedy));
                    application.withPropertyValues(remedy).run(beans -> {
                        try (Connection connection = beans.getBean(DataSource.class).getConnection()) {
                            assertThat(connection.getTransactionIsolation())
                                    .isEqualTo(Connection.TRANSACTION_SERIALIZABLE);
                        }
                    });
                });
    }

    static class Bookings {
        @Locked(name = "event", key = "#id", onceFor = "1h")
        @Transactional
        public void book(int id, Callable<?> body) throws Exception {
            body.call();
        }
    }

    /** A child applies its parent's advisors only if AspectJ is on the class path, as it is with Spring Data JPA. */
    public void aChildContextBooksOnceInItsParentsTransactions() {
        withoutMortise(
                        DataSourceAutoConfiguration.class,
                        DataSourceTransactionManagerAutoConfiguration.class,
                        TransactionAutoConfiguration.class)
                .run(parent -> withMortise().withParent(parent).withBean(Bookings.class).run(child -> {
                    JdbcTemplate jdbc = new JdbcTemplate(parent.getBean(DataSource.class));
                    jdbc.execute("CREATE TABLE booking (attempt INT)");
                    Bookings bookings = child.getBean(Bookings.class);
                    assertThatThrownBy(() -> bookings.book(1, () -> {
                                jdbc.update("INSERT INTO booking VALUES (1)");
                                throw new IOException();
                            }))
                            .isInstanceOf(IOException.class);
                    bookings.book(1, () -> jdbc.update("INSERT INTO booking VALUES (2)"));
                    bookings.book(1, () -> jdbc.update("INSERT INTO booking VALUES (3)"));
                    assertThat(jdbc.queryForList("SELECT attempt FROM booking", Integer.class))
                            .containsExactly(2);
                }));
    }

    @EnableCaching
    static class Caching {}

    static class Prices {
        @Cacheable("prices")
        public Object price() {
            return new Object();
        }
    }

    public void caffeineStaysTheCacheBesideRedlock() {
        withMortise(CacheAutoConfiguration.class)
                .withUserConfiguration(Caching.class, Prices.class)
                .run(beans -> {
                    assertThat(beans).getBean(CacheManager.class).isInstanceOf(CaffeineCacheManager.class);
                    Prices prices = beans.getBean(Prices.class);
                    assertThat(prices.price()).isSameAs(prices.price());
                });
    }

    @EnableRetry
    static class Retries {}

    static class Flaky {
        @Retryable(backoff = @Backoff(1))
        public void succeedsAtLast(AtomicInteger attempts) {
            if (attempts.incrementAndGet() < 3) {
                throw new ArithmeticException();
            }
        }
    }

    public void springRetry1RetriesBesideKafka() {
        withMortise().withUserConfiguration(Retries.class, Flaky.class).run(beans -> {
            assertThat(beans).hasBean("mortiseUnretriedStops");
            AtomicInteger attempts = new AtomicInteger();
            beans.getBean(Flaky.class).succeedsAtLast(attempts);
            assertThat(attempts).hasValue(3);
        });
    }
}
