package dev.mortise.lock.spring;

import static dev.mortise.lock.spring.Calls.Lock.NONE;
import static dev.mortise.lock.spring.Calls.Lock.PLAIN;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Reservation;
import dev.mortise.lock.ThreadLock;
import dev.mortise.lock.spring.internal.MisuseException;
import dev.mortise.lock.spring.jpa.Account;
import java.time.Duration;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Concurrent deposits under a lock of a client that the starter has created. */
class DirectDepositTest extends JpaApplications {
    private LockClient locks;

    @BeforeEach
    void open() {
        startJpa("mortise.test-mode=true", "mortise.stores.made.uri=redis://localhost");
        locks = context.getBean("madeLockClient", LockClient.class);
        jdbc.update("INSERT INTO account (name, balance) VALUES ('a', 0)");
    }

    private void deposit() {
        entities.find(Account.class, "a").add(1);
    }

    private long balance() {
        return number("SELECT balance FROM account");
    }

    private void inTransaction(Runnable work) {
        NONE.call(calls, "a", Executors.callable(work));
    }

    private void underLock(Runnable work) {
        ThreadLock lock = locks.lock("account").asLock();
        lock.lock();
        try {
            work.run();
        } finally {
            lock.unlock();
        }
    }

    @Test
    void aLockInsideTheTransactionIsRefused() {
        Deposits.concurrently(() -> assertThatThrownBy(() -> inTransaction(() -> underLock(this::deposit)))
                .isInstanceOf(MisuseException.class)
                .hasMessageContaining("is taken inside a transaction"));
        assertThat(balance()).isZero();
    }

    @Test
    void aCaughtRefusalRollsTheOtherWorkBackAndTheNextTransactionCommits() {
        assertThatThrownBy(() -> inTransaction(() -> {
                    deposit();
                    entities.flush();
                    assertThatThrownBy(() -> underLock(() -> {})).hasMessageContaining("inside a transaction");
                }))
                .isInstanceOf(MisuseException.class);
        assertThat(balance()).isZero();
        inTransaction(this::deposit);
        assertThat(balance()).isOne();
    }

    @Test
    void aTransactionInsideTheLockKeepsEveryDeposit() {
        Deposits.concurrently(() -> underLock(() -> inTransaction(this::deposit)));
        assertThat(balance()).isEqualTo(Deposits.COUNT);
    }

    @Test
    void theAnnotationKeepsEveryDepositOfACallersTransaction() {
        Deposits.concurrently(() -> inTransaction(() -> PLAIN.call(calls, "a", Executors.callable(this::deposit))));
        assertThat(balance()).isEqualTo(Deposits.COUNT);
    }

    @Test
    void aDeclaredLockThatOutlastsTheCommitKeepsEveryDeposit() {
        Deposits.concurrently(() -> inTransaction(() -> {
            ThreadLock lock = locks.ignoringTransaction().lock("account").asLock();
            lock.lock();
            TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                @Override
                public void afterCompletion(int status) {
                    lock.unlock();
                }
            });
            deposit();
        }));
        assertThat(balance()).isEqualTo(Deposits.COUNT);
    }

    @Test
    void anAdoptionInsideTheTransactionIsRefusedAndTheTicketServesOneAroundIt() throws Exception {
        String ticket = locks.lock("account").acquire().detach();
        assertThatThrownBy(() -> inTransaction(() -> {
                    try (Lease lease = locks.lock("account").adopt(ticket).orElseThrow()) {
                        deposit();
                    }
                }))
                .isInstanceOf(MisuseException.class);
        assertThat(balance()).isZero();

        String next = NONE.call(
                calls,
                "a",
                () -> locks.ignoringTransaction()
                        .lock("account")
                        .adopt(ticket)
                        .orElseThrow()
                        .detach());
        try (Lease lease = locks.lock("account").adopt(next).orElseThrow()) {
            inTransaction(this::deposit);
        }
        assertThat(balance()).isOne();
    }

    @Test
    void aSaleInsideTheTransactionIsRefusedAndTheReservationServesOneAroundIt() throws Exception {
        Duration hour = Duration.ofHours(1);
        Reservation seat =
                NONE.call(calls, "a", () -> locks.lock("seat").tryReserve(hour).orElseThrow());
        assertThatThrownBy(() -> NONE.call(calls, "a", () -> seat.complete(_ -> deposit())))
                .isInstanceOf(MisuseException.class)
                .hasMessageContaining("in the body of complete");
        assertThat(balance()).isZero();

        assertThat(NONE.call(calls, "a", () -> seat.extend(hour))).isEqualTo(Reservation.Result.DONE);
        assertThat(seat.complete(_ -> inTransaction(this::deposit))).isEqualTo(Reservation.Result.DONE);
        assertThat(balance()).isOne();
    }
}
