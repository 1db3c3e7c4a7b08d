package org.example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.spring.LockBusyException;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.springframework.context.ApplicationContext;
import org.springframework.dao.InvalidDataAccessApiUsageException;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.reactive.TransactionSynchronization;
import org.springframework.transaction.reactive.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** Each public method is a case, which runs once for methods that return a {@code Mono}, and once for {@code suspend} functions. */
public class Cases extends Case {
    private static final Mono<String> RAN = Mono.just("ran");
    private static final Mono<?> FAIL_AFTER_COMMIT = TransactionSynchronizationManager.forCurrentTransaction()
            .doOnNext(callbacks -> callbacks.registerSynchronization(new TransactionSynchronization() {
                @Override
                public Mono<Void> afterCommit() {
                    return Mono.error(new ArithmeticException());
                }
            }));

    private final Calls calls;
    private final Gate gate = new Gate();
    private final AtomicInteger runs = new AtomicInteger();

    Cases(ApplicationContext context, Calls calls, String key) {
        super(context, key);
        this.calls = calls;
    }

    /** Gives the number of earlier inserts. Two of these at a time would give the same. */
    private Mono<Long> countAndInsert() {
        return count().delayElement(Duration.ofMillis(5)).delayUntil(_ -> insert());
    }

    public void eachSubscriptionIsANewCallThatSignalsAfterItsRelease() {
        List<Long> tokens = new CopyOnWriteArrayList<>();
        Mono<Long> failsOnce = token().doOnNext(tokens::add).filter(_ -> tokens.size() > 1).single();

        boolean isHeldAtSignal = result(calls.write(key, insert().then(failsOnce)).retry(1).map(_ -> isHeld()));

        assertThat(isHeldAtSignal).isFalse();
        assertThat(tokens).hasSize(2).isSorted().doesNotHaveDuplicates();
        assertThat(committed()).isEqualTo(1);
    }

    public void eachScheduledRunHasALeaseOfItsOwn() {
        until(() -> calls.scheduledTokens().size() > 1);
        assertThat(calls.scheduledTokens()).isSorted().doesNotHaveDuplicates();
    }

    public void aWaitBlocksNoEventLoop() throws Exception {
        CompletableFuture<String> call;
        try (Lease _ = hold()) {
            call = calls.plain(key, RAN).subscribeOn(Schedulers.single()).toFuture();
            assertThat(result(RAN.hide().subscribeOn(Schedulers.single()))).isEqualTo("ran");
            assertThat(call).isNotDone();
        }
        assertThat(result(call)).isEqualTo("ran");
    }

    public void aBusyLockFailsOrSkipsTheCall() throws Exception {
        try (Lease _ = hold()) {
            assertThatThrownBy(() -> result(calls.impatient(key, insert()))).isInstanceOf(LockBusyException.class);
            assertThat(result(calls.skipping(key, insert()))).isNull();
        }
        assertThat(result(calls.skipping(key, insert()))).isEqualTo(1);
        assertThat(committed()).isEqualTo(1);
    }

    public void aFailureRollsBackAndFreesTheLock() {
        assertThatThrownBy(() -> result(calls.write(key, insert().then(Mono.error(new ArithmeticException())))))
                .isInstanceOf(ArithmeticException.class);
        assertThat(committed()).isZero();
        assertThat(isHeld()).isFalse();
    }

    public void aLostLeaseRollsBack() {
        assertThatThrownBy(() -> result(calls.write(key, insert().then(loseLease()))))
                .isInstanceOf(LeaseLostException.class);
        assertThat(committed()).isZero();
    }

    public void aCallInItsCallersWritingTransactionIsRefused() {
        for (Mono<Long> call : List.of(calls.write(key, insert()), calls.plain(key, insert()), calls.once(key, insert()))) {
            assertThatThrownBy(() -> result(calls.inTransaction(key, call)))
                    .isInstanceOf(InvalidDataAccessApiUsageException.class)
                    .hasMessageContainingAll("before its caller's transaction commits", "REQUIRES_NEW");
        }
        assertThat(committed()).isZero();
    }

    public void aCallThatBlocksInAJdbcTransactionIsRefused() {
        var jdbc = new TransactionTemplate(context.getBean("blocking", PlatformTransactionManager.class));
        assertThatThrownBy(() -> jdbc.execute(_ -> result(calls.plain(key, insert()))))
                .isInstanceOf(InvalidDataAccessApiUsageException.class);
        assertThat(committed()).isZero();
    }

    public void aBlockingTransactionManagerIsRefused() {
        assertThatThrownBy(() -> result(calls.writeBlocking(key, insert())))
                .isInstanceOf(InvalidDataAccessApiUsageException.class)
                .hasMessageContaining("ReactiveTransactionManager");
        assertThat(committed()).isZero();
        assertThat(isHeld()).isFalse();
    }

    public void aCallersTransactionMayContainAHeldLockAReaderOrAPermit() {
        result(calls.plain(key, calls.inTransaction(key, calls.write(key, insert()))));
        result(calls.inTransaction(key, calls.read(key, insert())));
        result(calls.inTransaction(key, calls.limited(key, insert())));
        assertThat(committed()).isEqualTo(3);
    }

    public void aTransactionOfItsOwnOutlastsTheCallersRollback() {
        Mono<Long> caller = insert().then(calls.writeAlone(key, insert())).then(insert()).then(Mono.error(new ArithmeticException()));
        assertThatThrownBy(() -> result(calls.inTransaction(key, caller))).isInstanceOf(ArithmeticException.class);
        assertThat(committed()).isEqualTo(1);
    }

    public void aNestedCallReentersOnAnyThread() {
        Mono<Long> nested = calls.impatient(key, token()).subscribeOn(Schedulers.parallel());
        assertThat(result(calls.write(key, token().zipWith(nested, Long::equals)))).isTrue();
    }

    public void parallelNestedCallsTakeTurnsUntilTheirTransactionsHaveEnded() {
        Mono<Long> caller = calls.inTransaction(key, calls.write(key, countAndInsert()).delayElement(Duration.ofMillis(20)));
        assertThat(result(calls.plain(key, Flux.range(0, 5).flatMap(_ -> caller).collectList())))
                .containsExactlyInAnyOrder(0L, 1L, 2L, 3L, 4L);
    }

    public void theHoldersReleaseWaitsForANestedCall() {
        Gate abandon = new Gate();
        Mono<Long> nested = calls.write(key, gate.pass().then(insert())).takeUntilOther(abandon.pass());
        CompletableFuture<Long> holder = calls.plain(key, nested).toFuture();
        gate.awaitWork();
        abandon.open();
        stays(() -> isHeld() && !holder.isDone());
        gate.open();
        result(holder);
        assertThat(committed()).isEqualTo(1);
        assertThat(isHeld()).isFalse();
    }

    public void aValueOrAnEmptyResultCountsAsDone() {
        assertThat(result(calls.once(key, insert()).repeat(1).collectList())).containsExactly(1L);
        result(calls.once(key + "-empty", insert().then()).repeat(1).then());
        assertThat(committed()).isEqualTo(2);
    }

    public void aFailureRollsBackAndDoesNotCountAsDone() {
        for (Exception failure : List.of(new ArithmeticException("declined"), new IOException("declined"))) {
            assertThat(result(calls.once(key, insert().then(Mono.error(failure))).onErrorResume(Mono::just)))
                    .isInstanceOf(failure.getClass());
        }
        assertThat(committed()).isZero();
        assertThat(result(calls.once(key, insert()))).isEqualTo(1);
    }

    /** Spring retries a {@code Mono}, but so far no {@code suspend} function. */
    public void eachAttemptOfARetryHasALockAndATransaction() {
        Mono<Long> failure = Mono.error(new ArithmeticException());
        assertThatThrownBy(() -> result(calls.retriedWithoutLock(key, Mono.fromRunnable(runs::incrementAndGet).then(failure))));
        List<Long> tokens = new CopyOnWriteArrayList<>();
        Mono<Long> failsUntilTheLast = token().doOnNext(tokens::add).flatMap(_ -> tokens.size() < runs.get() ? failure : insert());

        result(calls.retried(key, insert().then(failsUntilTheLast)));

        assertThat(runs).hasValue(calls instanceof MonoCalls ? 4 : 1);
        assertThat(tokens).hasSize(runs.get()).doesNotHaveDuplicates();
        assertThat(committed()).isEqualTo(2);
    }

    public void aRetryDoesNotRepeatCommittedWork() {
        assertThatThrownBy(() -> result(calls.retried(key, insert().then(FAIL_AFTER_COMMIT))));
        assertThat(committed()).isEqualTo(1);
    }

    public void committedWorkCountsAsDoneAlthoughACallbackHasFailed() {
        assertThatThrownBy(() -> result(calls.once(key, insert().then(FAIL_AFTER_COMMIT))));
        assertThat(result(calls.once(key, insert()))).isNull();
        assertThat(committed()).isEqualTo(1);
    }

    public void aCachedResultIsComputedOnce() {
        Mono<Integer> compute = Mono.fromSupplier(runs::incrementAndGet).delayElement(Duration.ofMillis(50));
        assertThat(result(Flux.range(0, 10).flatMap(_ -> calls.cached(key, compute)).collectList()))
                .hasSize(10)
                .containsOnly(1);
    }
}
