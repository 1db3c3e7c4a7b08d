package dev.mortise.lock.spring;

import static dev.mortise.lock.spring.Calls.Lock.PLAIN;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.jdbc.PostgresServer;
import java.util.concurrent.atomic.AtomicInteger;
import javax.sql.DataSource;
import net.ttddyy.dsproxy.support.ProxyDataSourceBuilder;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/** PostgreSQL's driver sends a request for each question about a connection's isolation level. */
@Thorough
class IsolationQuestionTest extends JpaApplications {
    @Configuration(proxyBeanMethods = false)
    static class Counting {
        final AtomicInteger questions = new AtomicInteger();

        @Bean
        DataSource dataSource() {
            return ProxyDataSourceBuilder.create(new DriverManagerDataSource(POSTGRES.url() + "?user=test"))
                    .afterMethod(call -> {
                        if (call.getMethod().getName().equals("getTransactionIsolation")) {
                            questions.incrementAndGet();
                        }
                    })
                    .build();
        }
    }

    @AutoClose
    private static final PostgresServer POSTGRES = new PostgresServer();

    @Test
    void twentyJoinedCallsAskOnce() {
        startJpa("spring.main.sources=" + Counting.class.getName());
        AtomicInteger questions = context.getBean(Counting.class).questions;
        questions.set(0);
        for (int i = 0; i < 20; i++) {
            transaction.executeWithoutResult(status -> PLAIN.call(calls, "a", () -> number("SELECT 1")));
        }
        assertThat(questions).hasValue(1);
    }
}
