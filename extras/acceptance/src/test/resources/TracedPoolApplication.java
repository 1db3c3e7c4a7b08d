package org.example;

import dev.mortise.lock.spring.Locked;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.TimeUnit;
import javax.sql.DataSource;
import org.springframework.beans.BeanUtils;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Component;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.event.TransactionalEventListener;
import org.springframework.util.ClassUtils;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** {@code TracedPoolTest} builds this file, and drives it over HTTP. */
@SpringBootApplication
public class TracedPoolApplication {
    record Ordered() {}

    public static void main(String[] args) {
        SpringApplication.run(TracedPoolApplication.class, args);
    }

    /** Wraps the pool by hand, for a library without a starter. */
    @Bean
    @ConditionalOnProperty("wrapper")
    static BeanPostProcessor wrapper(Environment properties) throws Exception {
        var wrapper = ClassUtils.forName(properties.getProperty("wrapper"), null).getConstructor(DataSource.class);
        return new BeanPostProcessor() {
            @Override
            public Object postProcessAfterInitialization(Object bean, String name) {
                return bean instanceof DataSource ? BeanUtils.instantiateClass(wrapper, bean) : bean;
            }
        };
    }

    @Component
    static class Mails {
        private final JdbcTemplate jdbc;

        Mails(JdbcTemplate jdbc) {
            this.jdbc = jdbc;
            jdbc.execute("CREATE TABLE mail (id int)");
        }

        @Locked(name = "mail")
        public void send() {
            jdbc.update("INSERT INTO mail VALUES (1)");
        }
    }

    @RestController
    static class Orders {
        /** Ten listeners hold all connections of Boot's pool. */
        private final CyclicBarrier listeners = new CyclicBarrier(10);

        private final JdbcTemplate jdbc;
        private final ApplicationEventPublisher events;
        private final Mails mails;

        Orders(JdbcTemplate jdbc, ApplicationEventPublisher events, Mails mails) {
            this.jdbc = jdbc;
            this.events = events;
            this.mails = mails;
        }

        @GetMapping("/order")
        @Transactional
        public void order() {
            jdbc.execute("SELECT 1");
            events.publishEvent(new Ordered());
        }

        @TransactionalEventListener
        public void confirm(Ordered order) throws Exception {
            listeners.await(60, TimeUnit.SECONDS);
            mails.send();
        }

        @GetMapping("/mails")
        public String mails() {
            return jdbc.queryForObject("SELECT count(*) FROM mail", String.class);
        }

        @GetMapping("/pool")
        public String pool() {
            return jdbc.getDataSource().getClass().getName();
        }
    }
}
