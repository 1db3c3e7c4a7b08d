package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.springframework.transaction.annotation.Propagation.NOT_SUPPORTED;
import static org.springframework.transaction.annotation.Propagation.REQUIRES_NEW;

import dev.mortise.lock.Ports;
import java.io.IOException;
import java.util.concurrent.Callable;
import javax.sql.DataSource;
import org.aopalliance.intercept.MethodInterceptor;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.aop.Advisor;
import org.springframework.aop.support.NameMatchMethodPointcutAdvisor;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.boot.LazyInitializationBeanFactoryPostProcessor;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration;
import org.springframework.boot.jdbc.autoconfigure.DataSourceTransactionManagerAutoConfiguration;
import org.springframework.boot.jdbc.autoconfigure.JdbcTemplateAutoConfiguration;
import org.springframework.boot.kafka.autoconfigure.KafkaAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.transaction.autoconfigure.TransactionAutoConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Primary;
import org.springframework.context.annotation.Role;
import org.springframework.dao.InvalidDataAccessApiUsageException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.kafka.core.ProducerFactory;
import org.springframework.kafka.transaction.KafkaTransactionManager;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.annotation.TransactionManagementConfigurer;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;

/** A locked method's writes roll back however Boot has set up the transactions, or the application does not start. */
class TransactionSetUpTest extends Fixture {
    private static final AutoConfigurations DATABASE = AutoConfigurations.of(
            DataSourceAutoConfiguration.class,
            DataSourceTransactionManagerAutoConfiguration.class,
            JdbcTemplateAutoConfiguration.class,
            TransactionAutoConfiguration.class);

    static class Bookings {
        @Locked(name = "event", key = "#id", onceFor = "1h")
        @Transactional
        public void once(int id, Callable<?> body) throws Exception {
            body.call();
        }

        @Locked(name = "own", key = "#id", onceFor = "1h")
        @Transactional(propagation = REQUIRES_NEW)
        public void onItsOwn(int id, Runnable body) {
            body.run();
        }
    }

    static class Plain {
        @Locked(name = "a")
        @Transactional
        public void work(Runnable body) {
            body.run();
        }
    }

    static class NamesTheBroker {
        @Locked(name = "a")
        @Transactional("kafkaTransactionManager")
        public void work() {}
    }

    @Qualifier("kafkaTransactionManager")
    static class QualifiesTheBroker extends Plain {}

    static class NeedsNoTransaction {
        @Locked(name = "a")
        public void locked() {}

        @Locked(name = "b")
        @Transactional(propagation = NOT_SUPPORTED)
        public void outside() {}

        @Transactional
        public void unlocked() {}
    }

    record ConfiguresTheBroker(KafkaTransactionManager<?, ?> manager) implements TransactionManagementConfigurer {
        @Override
        public TransactionManager annotationDrivenTransactionManager() {
            return manager;
        }
    }

    static class DeclaresTheBroker {
        @Bean
        KafkaTransactionManager<?, ?> kafkaTransactionManager(ProducerFactory<?, ?> producers) {
            return new KafkaTransactionManager<>(producers);
        }
    }

    static class DeclaresTheDatabase {
        @Bean
        @Primary
        JdbcTransactionManager transactionManager(DataSource database) {
            return new JdbcTransactionManager(database);
        }
    }

    /** No test begins a transaction of Kafka, so nothing connects. */
    private ApplicationContextRunner withKafka() {
        return application(KafkaAutoConfiguration.class, TransactionAutoConfiguration.class)
                .withPropertyValues(
                        "spring.kafka.bootstrap-servers=127.0.0.1:" + Ports.free(),
                        "spring.kafka.producer.transaction-id-prefix=tx-");
    }

    private static JdbcTemplate withTable(BeanFactory beans) {
        JdbcTemplate jdbc = beans.getBean(JdbcTemplate.class);
        jdbc.execute("CREATE TABLE booking (note VARCHAR(20))");
        return jdbc;
    }

    private static int book(JdbcTemplate jdbc, String note) {
        return jdbc.update("INSERT INTO booking VALUES (?)", note);
    }

    private static void assertBooked(JdbcTemplate jdbc, String... notes) {
        assertThat(jdbc.queryForList("SELECT note FROM booking", String.class)).containsExactly(notes);
    }

    private static Callable<?> failsHalfway(JdbcTemplate jdbc) {
        return () -> {
            book(jdbc, "failed");
            throw new IOException();
        };
    }

    private static void assertBooksOnce(BeanFactory beans) throws Exception {
        JdbcTemplate jdbc = withTable(beans);
        Bookings bookings = beans.getBean(Bookings.class);
        assertThatThrownBy(() -> bookings.once(1, failsHalfway(jdbc))).isInstanceOf(IOException.class);
        bookings.once(1, () -> book(jdbc, "second"));
        bookings.once(1, () -> book(jdbc, "third"));
        assertBooked(jdbc, "second");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aMethodThatWouldGetOnlyTheBrokersTransactionIsRefused(boolean isLazy) {
        withKafka()
                .withConfiguration(DATABASE)
                .withInitializer(context -> {
                    if (isLazy) {
                        context.addBeanFactoryPostProcessor(new LazyInitializationBeanFactoryPostProcessor());
                    }
                })
                .withBean(Plain.class)
                .run(beans -> assertThat(beans)
                        .getFailure()
                        .hasMessageContainingAll(
                                "Plain.work",
                                "@Primary bean named transactionManager",
                                "@Transactional(\"kafkaTransactionManager\")"));
    }

    @Test
    void aDeclaredManagerCoversTheDatabaseBesideTheBroker() {
        withKafka()
                .withConfiguration(DATABASE)
                .withUserConfiguration(DeclaresTheDatabase.class, Bookings.class)
                .run(beans -> {
                    assertThat(beans).hasSingleBean(KafkaTransactionManager.class);
                    assertBooksOnce(beans);
                });
    }

    @ParameterizedTest
    @ValueSource(classes = {NamesTheBroker.class, QualifiesTheBroker.class, NeedsNoTransaction.class})
    void aMethodThatExpectsNoTransactionOfTheDatabaseIsAccepted(Class<?> bean) {
        withKafka()
                .withConfiguration(DATABASE)
                .withBean(bean)
                .run(beans -> assertThat(beans).hasSingleBean(TransactionManager.class));
    }

    @ParameterizedTest
    @ValueSource(classes = {ConfiguresTheBroker.class, DeclaresTheBroker.class})
    void anApplicationThatHasChosenTheBrokersManagerIsAccepted(Class<?> choice) {
        withKafka()
                .withConfiguration(DATABASE)
                .withUserConfiguration(choice, Plain.class)
                .run(beans -> assertThat(beans).hasSingleBean(TransactionManager.class));
    }

    @Test
    void theBrokersManagerIsAcceptedWithoutADatabase() {
        withKafka().withBean(Plain.class).run(beans -> assertThat(beans).hasSingleBean(TransactionManager.class));
    }

    @AutoConfiguration(after = TransactionAutoConfiguration.class)
    static class Fallback {
        @Bean
        @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
        static Advisor fallback(BeanFactory beans) {
            NameMatchMethodPointcutAdvisor advisor = new NameMatchMethodPointcutAdvisor((MethodInterceptor) call -> {
                try {
                    return call.proceed();
                } catch (IOException e) {
                    book(beans.getBean(JdbcTemplate.class), "fallback");
                    return null;
                }
            });
            advisor.setMappedName("once");
            advisor.setClassFilter(Bookings.class::equals);
            return advisor;
        }
    }

    /** Outside the inner advisor, it would write to a transaction that is marked for rollback, and return normally. */
    @Test
    void aLibrarysFallbackDoesNotLoseItsWritesInSilence() {
        application(Fallback.class)
                .withConfiguration(DATABASE)
                .withBean(Bookings.class)
                .run(beans -> {
                    JdbcTemplate jdbc = withTable(beans);
                    Bookings bookings = beans.getBean(Bookings.class);
                    assertThatThrownBy(() -> bookings.once(1, failsHalfway(jdbc)))
                            .isInstanceOf(InvalidDataAccessApiUsageException.class)
                            .hasMessageContaining("returned a fallback inside its transaction");
                    bookings.once(1, () -> book(jdbc, "second"));
                    assertBooked(jdbc, "second");
                });
    }

    @Test
    void aMethodRunsInATransactionThatItsCallerHasMarkedForRollback() {
        application()
                .withConfiguration(DATABASE)
                .withUserConfiguration(Bookings.class, Plain.class)
                .run(beans -> {
                    JdbcTemplate jdbc = withTable(beans);
                    beans.getBean(TransactionTemplate.class).executeWithoutResult(caller -> {
                        caller.setRollbackOnly();
                        beans.getBean(Bookings.class).onItsOwn(1, () -> book(jdbc, "own"));
                        beans.getBean(Plain.class).work(() -> book(jdbc, "joined"));
                        assertBooked(jdbc, "own", "joined");
                    });
                    assertBooked(jdbc, "own");
                });
    }
}
