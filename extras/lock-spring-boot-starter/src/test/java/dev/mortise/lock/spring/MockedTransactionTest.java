package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.verify;
import static org.mockito.Mockito.when;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;

/** An application's test that replaces the transaction manager. */
class MockedTransactionTest extends Fixture {
    @EnableTransactionManagement
    static class Orders {
        @Locked(name = "order")
        @Transactional
        public void plain(Runnable work) {
            work.run();
        }
    }

    /** MockK's mocks are strict by default, and Spring itself calls no method of the status. */
    @Test
    void aStrictMockOfTheStatusIsNeverAsked() {
        TransactionStatus strict = mock(TransactionStatus.class, call -> {
            throw new AssertionError("no answer for " + call.getMethod());
        });
        PlatformTransactionManager manager = mock(PlatformTransactionManager.class);
        when(manager.getTransaction(any())).thenReturn(strict);
        List<Boolean> held = new ArrayList<>();

        application()
                .withBean(PlatformTransactionManager.class, () -> manager)
                .withUserConfiguration(Orders.class)
                .run(context -> context.getBean(Orders.class).plain(() -> held.add(isHeld("order"))));

        assertThat(held).containsExactly(true);
        verify(manager).commit(strict);
    }
}
