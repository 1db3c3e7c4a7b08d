package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.mockito.Mockito;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.context.annotation.Lazy;

/** The steps that the refusal of a call on {@code this} names let the bean start, and its call then has the lock. */
class SelfCallRemediesTest extends Fixture {
    static class Accounts {
        @Locked(name = "account")
        public void deposit(Runnable work) {
            work.run();
        }
    }

    static class OtherBean implements Consumer<Runnable> {
        @Autowired
        private Accounts accounts;

        @Override
        public void accept(Runnable work) {
            accounts.deposit(work);
        }
    }

    static class LazySelf extends Accounts implements Consumer<Runnable> {
        @Autowired
        @Lazy
        private LazySelf self;

        @Override
        public void accept(Runnable work) {
            self.deposit(work);
        }
    }

    /** Its unit tests create it without Spring. */
    static class OptionalSelf extends Accounts implements Consumer<Runnable> {
        @Autowired
        @Lazy
        private OptionalSelf self;

        @Override
        public void accept(Runnable work) {
            (self != null ? self : this).deposit(work);
        }
    }

    static class Split extends Accounts implements Consumer<Runnable> {
        @Override
        @Locked(name = "account")
        public void accept(Runnable work) {
            book(work);
        }

        public void withoutLock(Runnable work) {
            book(work);
        }

        private void book(Runnable work) {
            work.run();
        }
    }

    private void assertEveryDepositIsLocked(Consumer<Runnable> bean) {
        AtomicInteger balance = new AtomicInteger();
        Deposits.concurrently(() -> bean.accept(() -> {
            int read = balance.get();
            assertThat(isHeld("account")).isTrue();
            balance.set(read + 1);
        }));
        assertThat(balance).hasValue(Deposits.COUNT);
    }

    @ParameterizedTest
    @ValueSource(classes = {OtherBean.class, LazySelf.class, OptionalSelf.class, Split.class})
    void aCorrectedBeanKeepsEveryDeposit(Class<? extends Consumer<Runnable>> type) {
        application()
                .withBean(Accounts.class)
                .withBean(type)
                .run(context -> assertEveryDepositIsLocked(context.getBean(type)));
    }

    @Test
    void aSpyOfSuchABeanStartsAndLocks() {
        application()
                .withBean(LazySelf.class, () -> Mockito.spy(new LazySelf()))
                .run(context -> assertEveryDepositIsLocked(context.getBean(LazySelf.class)));
    }
}
