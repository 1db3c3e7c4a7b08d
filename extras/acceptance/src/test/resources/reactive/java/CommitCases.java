package org.example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.jdbc.JdbcFence;
import dev.mortise.lock.jdbc.StaleTokenException;
import java.sql.Connection;
import java.sql.DriverManager;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.springframework.context.ApplicationContext;
import org.springframework.dao.InvalidDataAccessApiUsageException;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** As {@link Cases}, for the transactions of callees, and for the fence. */
public class CommitCases extends Case {
    private final Calls calls;
    private final AtomicInteger runs = new AtomicInteger();

    CommitCases(ApplicationContext context, Calls calls, String key) {
        super(context, key);
        this.calls = calls;
    }

    /** The second run loses the lease, and each run but the first inserts. */
    private Mono<?> losesAtSecondRun(Mono<?> first) {
        return Mono.defer(() -> switch (runs.incrementAndGet()) {
            case 1 -> first;
            case 2 -> insert().then(loseLease());
            default -> insert();
        });
    }

    public void aCalleesStaleWriteLeavesTheNextHoldersDeposit() {
        Mono<Long> nextHolder = Mono.defer(() -> Mono.fromFuture(calls.write(key, deposit(10, Mono.empty())).toFuture()));

        assertThatThrownBy(() -> result(calls.plain(key, calls.inTransaction(key, deposit(1, loseLease().then(nextHolder))))))
                .isInstanceOf(LeaseLostException.class);

        assertThat(result(balance())).isEqualTo(10);
    }

    public void aCalleesSecondAttemptByRetryIsChecked() {
        Mono<?> callee = calls.inTransaction(key, losesAtSecondRun(Mono.error(new ArithmeticException())));
        assertThatThrownBy(() -> result(calls.plain(key, callee.retry(1)))).isInstanceOf(LeaseLostException.class);
        assertThat(committed()).isZero();
    }

    public void aCalleesSecondAttemptByRepeatIsChecked() {
        Mono<?> callee = calls.inTransaction(key, losesAtSecondRun(insert()));
        assertThatThrownBy(() -> result(calls.plain(key, callee.repeat(1).then()))).isInstanceOf(LeaseLostException.class);
        assertThat(committed()).isEqualTo(1);
    }

    /** Spring retries a {@code Mono}, but so far no {@code suspend} function. */
    public void aCalleesLaterAttemptsByRetryableAreChecked() {
        Mono<?> callee = calls.inRetriedTransaction(key, losesAtSecondRun(Mono.error(new ArithmeticException())));
        assertThatThrownBy(() -> result(calls.plain(key, callee)));
        assertThat(runs).hasValue(calls instanceof MonoCalls ? 4 : 1);
        assertThat(committed()).isZero();
    }

    public void aTurnLastsWhileItsTransactionIsSuspended() {
        Mono<Long> audit = calls.inNewTransaction(key, insert().delayElement(Duration.ofMillis(100)));
        Mono<Long> transaction = calls.inTransaction(key, calls.write(key, deposit(10, Mono.empty())).then(audit));

        result(calls.plain(key, Flux.range(0, 3).flatMap(_ -> transaction).then()));

        assertThat(result(balance())).isEqualTo(30);
        assertThat(committed()).isEqualTo(3);
    }

    public void aWriterBelowAReadOnlyHolderInAWritingTransactionIsRefused() {
        assertThatThrownBy(() -> result(calls.inTransaction(key, calls.readOnly(key, calls.write(key, insert())))))
                .isInstanceOf(InvalidDataAccessApiUsageException.class)
                .hasMessageContaining("before its caller's transaction commits");
        assertThat(committed()).isZero();
    }

    public void reactiveAndBlockingCodeFenceEachOther() throws Exception {
        long token = result(calls.fenced(key, insert().then(token())));
        JdbcFence fence = new JdbcFence();
        try (Connection blocking = DriverManager.getConnection(context.getEnvironment().getProperty("mortise.uri"))) {
            blocking.setAutoCommit(false);
            assertThatThrownBy(() -> fence.check(blocking, "work:" + key, token - 1)).isInstanceOf(StaleTokenException.class);
            fence.check(blocking, "work:" + key, Long.MAX_VALUE);
            blocking.commit();
        }
        assertThatThrownBy(() -> result(calls.fenced(key, insert()))).isInstanceOf(StaleTokenException.class);
        assertThat(committed()).isEqualTo(1);
    }

    public void aFencedCallThatWouldWaitForItsCallerIsRefused() {
        assertThatThrownBy(() -> result(calls.fenced(key, insert().then(calls.fencedAlone(key, insert())))))
                .isInstanceOf(InvalidDataAccessApiUsageException.class)
                .hasMessageContaining("would wait for its own caller");
        result(calls.fenced(key, calls.fenced(key, insert())));
        assertThat(committed()).isEqualTo(1);
    }
}
