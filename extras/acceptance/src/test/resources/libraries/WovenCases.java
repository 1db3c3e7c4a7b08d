package org.example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.springframework.transaction.annotation.Propagation.NOT_SUPPORTED;
import static org.springframework.transaction.annotation.Propagation.REQUIRES_NEW;

import dev.mortise.lock.spring.Locked;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.Callable;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration;
import org.springframework.boot.jdbc.autoconfigure.DataSourceTransactionManagerAutoConfiguration;
import org.springframework.boot.jdbc.autoconfigure.JdbcTemplateAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.transaction.autoconfigure.TransactionAutoConfiguration;
import org.springframework.context.annotation.AdviceMode;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.aspectj.AnnotationTransactionAspect;
import org.springframework.transaction.support.TransactionTemplate;

/** AspectJ's agent weaves the transactions of the nested classes. */
public class WovenCases {
    @EnableTransactionManagement(mode = AdviceMode.ASPECTJ)
    static class Weaving {}

    /** Boot adds its proxies, because it finds no {@code EnableTransactionManagement}. */
    static class WeavingBesideProxies {
        @Bean
        AnnotationTransactionAspect aspect(PlatformTransactionManager manager) {
            AnnotationTransactionAspect aspect = AnnotationTransactionAspect.aspectOf();
            aspect.setTransactionManager(manager);
            return aspect;
        }
    }

    static class Once {
        @Locked(name = "event", onceFor = "1h", key = "#id")
        @Transactional
        public void book(int id, Callable<?> body) throws Exception {
            body.call();
        }
    }

    @Transactional
    static class UntilDone {
        @Locked(name = "job", untilDoneEvery = "1h")
        public void book() {}
    }

    static class OnItsOwn {
        @Locked(name = "event", onceFor = "1h")
        @Transactional(propagation = REQUIRES_NEW)
        public void book() {}
    }

    static class Others {
        @Locked(name = "plain")
        @Transactional
        public void plain(Runnable body) {
            body.run();
        }

        @Locked(name = "started", atMostEvery = "1h")
        @Transactional
        public void started() {}

        @Locked(name = "reads", onceFor = "1h")
        @Transactional(readOnly = true)
        public void reads() {}

        @Locked(name = "outside", onceFor = "1h")
        @Transactional(propagation = NOT_SUPPORTED)
        public void outside() {}

        @Locked(name = "template", onceFor = "1h", key = "#id")
        public void withTemplate(int id, TransactionTemplate template, Runnable body) {
            template.executeWithoutResult(_ -> body.run());
        }
    }

    private static ApplicationContextRunner application(Class<?>... beans) {
        return Cases.withMortise(
                        DataSourceAutoConfiguration.class,
                        DataSourceTransactionManagerAutoConfiguration.class,
                        JdbcTemplateAutoConfiguration.class,
                        TransactionAutoConfiguration.class)
                // The aspect is a singleton of the JVM, so it still has the manager of an earlier case.
                .withInitializer(_ -> AnnotationTransactionAspect.aspectOf().setTransactionManager(null))
                .withUserConfiguration(beans);
    }

    private static JdbcTemplate withTable(BeanFactory beans) {
        JdbcTemplate jdbc = beans.getBean(JdbcTemplate.class);
        jdbc.execute("CREATE TABLE booking (id INT)");
        return jdbc;
    }

    public void aMethodThatRecordsItsSuccessIsRefused() {
        for (ApplicationContextRunner application : List.of(
                application(Weaving.class, Once.class),
                application(Weaving.class, UntilDone.class),
                application(WeavingBesideProxies.class, OnItsOwn.class))) {
            application.run(beans ->
                    assertThat(beans).getFailure().hasMessageContainingAll(".book", "AspectJ mode", "mode = PROXY"));
        }
    }

    public void otherMethodsRollBack() {
        application(Weaving.class, Others.class).run(beans -> {
            JdbcTemplate jdbc = withTable(beans);
            Runnable failsHalfway = () -> {
                jdbc.update("INSERT INTO booking VALUES (1)");
                throw new ArithmeticException();
            };
            Others others = beans.getBean(Others.class);
            TransactionTemplate template = beans.getBean(TransactionTemplate.class);
            assertThatThrownBy(() -> others.plain(failsHalfway)).isInstanceOf(ArithmeticException.class);
            assertThatThrownBy(() -> others.withTemplate(1, template, failsHalfway))
                    .isInstanceOf(ArithmeticException.class);
            assertThat(jdbc.queryForList("SELECT id FROM booking")).isEmpty();
        });
    }

    public void aWovenTransactionThatJoinsAProxysBooksOnce() {
        application(WeavingBesideProxies.class, Once.class).run(beans -> {
            JdbcTemplate jdbc = withTable(beans);
            Once once = beans.getBean(Once.class);
            assertThatThrownBy(() -> once.book(1, () -> {
                        jdbc.update("INSERT INTO booking VALUES (1)");
                        throw new IOException();
                    }))
                    .isInstanceOf(IOException.class);
            once.book(1, () -> jdbc.update("INSERT INTO booking VALUES (2)"));
            once.book(1, () -> jdbc.update("INSERT INTO booking VALUES (3)"));
            assertThat(jdbc.queryForList("SELECT id FROM booking", Integer.class)).containsExactly(2);
        });
    }
}
