package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.spring.jpa.Account;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import jakarta.persistence.PersistenceContext;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.domain.EntityScan;
import org.springframework.boot.autoconfigure.jdbc.DataSourceAutoConfiguration;
import org.springframework.boot.autoconfigure.orm.jpa.HibernateJpaAutoConfiguration;
import org.springframework.boot.autoconfigure.transaction.TransactionAutoConfiguration;
import org.springframework.context.annotation.Configuration;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.mock.web.MockHttpServletRequest;
import org.springframework.orm.jpa.support.OpenEntityManagerInViewInterceptor;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.context.request.ServletWebRequest;
import org.springframework.web.context.request.WebRequest;

/** A request that has read an entity before it takes the lock, with Spring's interceptor for open-in-view. */
class OpenInViewTest extends Fixture {
    static class Bank {
        @PersistenceContext
        private EntityManager entities;

        public Account find(String name) {
            return entities.find(Account.class, name);
        }

        @Locked(name = "account", key = "#name", fenced = true)
        @Transactional
        public void deposit(String name) {
            find(name).add(1);
        }
    }

    @Configuration(proxyBeanMethods = false)
    @EntityScan(basePackageClasses = Account.class)
    static class Entities {}

    private Bank bank;
    private JdbcTemplate otherInstance;
    private TransactionTemplate transaction;

    private void inRequest(Runnable controller) {
        application(
                        DataSourceAutoConfiguration.class,
                        HibernateJpaAutoConfiguration.class,
                        TransactionAutoConfiguration.class)
                .withUserConfiguration(Entities.class)
                .withBean(Bank.class)
                .run(context -> {
                    bank = context.getBean(Bank.class);
                    otherInstance = new JdbcTemplate(context.getBean(DataSource.class));
                    transaction = context.getBean(TransactionTemplate.class);
                    otherInstance.update("INSERT INTO account (name, balance) VALUES ('a', 0), ('b', 0)");
                    OpenEntityManagerInViewInterceptor view = new OpenEntityManagerInViewInterceptor();
                    view.setEntityManagerFactory(context.getBean(EntityManagerFactory.class));
                    WebRequest request = new ServletWebRequest(new MockHttpServletRequest());
                    view.preHandle(request);
                    try {
                        controller.run();
                    } finally {
                        view.afterCompletion(request, null);
                    }
                });
    }

    private long balance(String name) {
        return otherInstance.queryForObject("SELECT balance FROM account WHERE name = ?", Long.class, name);
    }

    @Test
    void anEntityThatWasReadBeforeTheLockIsReadAgain() {
        inRequest(() -> {
            Account before = bank.find("a");
            assertThat(bank.find("b")).isNotNull();
            otherInstance.update("UPDATE account SET balance = 100 WHERE name = 'a'");
            otherInstance.update("DELETE FROM account WHERE name = 'b'");

            bank.deposit("a");

            assertThat(balance("a")).isEqualTo(101);
            assertThat(bank.find("a")).isSameAs(before);
            assertThat(bank.find("b")).isNull();
            assertThat(log.containing("open-in-view")).isEmpty();
        });
    }

    @Test
    void unsavedChangesAreKeptAndTheRiskIsLoggedOnce() {
        inRequest(() -> {
            for (int i = 0; i < 2; i++) {
                bank.find("b").add(5);
                bank.deposit("a");
            }
            assertThat(balance("b")).isEqualTo(10);
            assertThat(log.containing("open-in-view=false"))
                    .singleElement()
                    .asString()
                    .contains("Bank.deposit", "unsaved changes");
        });
    }

    @Test
    void aReadInTheCallersTransactionIsLogged() {
        inRequest(() -> transaction.executeWithoutResult(status -> {
            bank.deposit("a");
            assertThat(log.containing("open-in-view")).isEmpty();
            bank.deposit("b");
            assertThat(log.containing("open-in-view"))
                    .singleElement()
                    .asString()
                    .contains("caller's transaction");
        }));
    }
}
