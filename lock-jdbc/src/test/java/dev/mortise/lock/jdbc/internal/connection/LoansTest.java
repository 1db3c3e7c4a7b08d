package dev.mortise.lock.jdbc.internal.connection;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

final class LoansTest {
    private final List<Runnable> due = new ArrayList<>();
    private final AtomicInteger returned = new AtomicInteger();

    /** Runs a task only when the test does. */
    private final ScheduledThreadPoolExecutor timer = new ScheduledThreadPoolExecutor(1) {
        @Override
        public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
            due.add(task);
            return super.schedule(() -> {}, delay, unit);
        }
    };

    private final Loans loans = new Loans(timer);

    @AfterEach
    void stopTimer() {
        timer.shutdownNow();
    }

    private PreparedConnection borrow() {
        PreparedConnection db = new PreparedConnection((Session) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {Session.class}, (proxy, method, arguments) -> {
                    assertThat(method.getName()).isEqualTo("close");
                    returned.incrementAndGet();
                    return null;
                }));
        loans.begin(db);
        return db;
    }

    @Test
    void aKeptConnectionServesOneCallAtATime() {
        PreparedConnection db = borrow();
        assertThat(loans.take()).isNull();
        assertThat(loans.keep(db)).isTrue();
        assertThat(loans.take()).isSameAs(db);
        assertThat(loans.take()).isNull();
        assertThat(returned).hasValue(0);
    }

    @Test
    void anIdleConnectionReturnsToThePoolOnce() {
        assertThat(loans.keep(borrow())).isTrue();
        due.forEach(Runnable::run);
        assertThat(loans.take()).isNull();
        loans.endAll();
        assertThat(returned).hasValue(1);
    }

    @Test
    void aConnectionInUseIsLeftToItsCaller() {
        PreparedConnection busy = borrow();
        assertThat(loans.keep(borrow())).isTrue();
        loans.endAll();
        due.forEach(Runnable::run);
        assertThat(returned).hasValue(1);
        assertThat(loans.keep(busy)).isFalse();
        assertThat(loans.take()).isNull();
    }

    @Test
    void nothingIsKeptAfterThePoolHasClosed() {
        timer.shutdownNow();
        assertThat(loans.keep(borrow())).isFalse();
    }
}
