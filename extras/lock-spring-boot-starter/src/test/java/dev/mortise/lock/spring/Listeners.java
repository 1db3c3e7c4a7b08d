package dev.mortise.lock.spring;

import dev.mortise.lock.spring.EndedTransactionTest.Bank;
import dev.mortise.lock.spring.EndedTransactionTest.Paid;
import jakarta.persistence.EntityManagerFactory;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.springframework.orm.jpa.SharedEntityManagerCreator;

/** An application with a {@link Bank}, whose listener runs the test's code after a transaction. */
abstract class Listeners extends JpaApplications {
    /** What the listeners have thrown, because Spring only logs it. */
    final List<Throwable> failures = new CopyOnWriteArrayList<>();

    Bank bank;

    void startBank(Class<? extends Bank> type, String... properties) {
        bank = start(type, properties);
        factory = context.getBean(EntityManagerFactory.class);
        entities = SharedEntityManagerCreator.createSharedEntityManager(factory);
    }

    void inListener(Runnable listener) {
        afterTransaction(() -> {}, listener);
    }

    void afterTransaction(Runnable work, Runnable listener) {
        transaction.executeWithoutResult(status -> {
            work.run();
            context.publishEvent(new Paid(() -> {
                try {
                    listener.run();
                } catch (RuntimeException | AssertionError e) {
                    failures.add(e);
                }
            }));
        });
    }
}
