package org.example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.turbo.TurboFilter;
import ch.qos.logback.core.spi.FilterReply;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.spring.ReactiveLease;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.slf4j.LoggerFactory;
import org.slf4j.Marker;
import org.springframework.context.ApplicationContext;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;

/** As {@link Cases}, for a subscriber that cancels. */
public class CancellationCases extends Case {
    private final Calls calls;
    private final Gate gate = new Gate();

    /** Each is a value of {@link System#nanoTime}. */
    private final CompletableFuture<Long> expired = new CompletableFuture<>();
    private final CompletableFuture<Long> stopped = new CompletableFuture<>();

    CancellationCases(ApplicationContext context, Calls calls, String key) {
        super(context, key);
        this.calls = calls;
    }

    private Mono<String> hangs() {
        return ReactiveLease.get()
                .doOnNext(lease -> lease.onLoss(_ -> expired.complete(System.nanoTime())))
                .then(insert())
                .then(gate.pass())
                .doOnCancel(() -> stopped.complete(System.nanoTime()));
    }

    private long openTransactions() {
        return result(database.sql("SELECT count(*) FROM pg_stat_activity WHERE state = 'idle in transaction'").mapValue(Long.class).one());
    }

    private void outlastsItsExpiry() {
        result(expired);
        await().during(Duration.ofMillis(1500)).failFast(stopped::isDone).until(() -> true);
    }

    /** Runs the action, and returns the type of the next error that Reactor logs, which stays out of the application's log. */
    private static String loggedAfter(Runnable action) {
        CompletableFuture<String> logged = new CompletableFuture<>();
        TurboFilter filter = new TurboFilter() {
            @Override
            public FilterReply decide(Marker marker, Logger logger, Level level, String text, Object[] values, Throwable error) {
                boolean isExpected = logger.getName().equals(Operators.class.getName())
                        && level == Level.ERROR
                        && error != null
                        && logged.complete(error.getClass().getName());
                return isExpected ? FilterReply.DENY : FilterReply.NEUTRAL;
            }
        };
        LoggerContext logback = (LoggerContext) LoggerFactory.getILoggerFactory();
        logback.addTurboFilter(filter);
        try {
            action.run();
            return result(logged);
        } finally {
            logback.getTurboFilterList().remove(filter);
        }
    }

    public void aCancelledWaitRunsNothingAndHoldsNothing() throws Exception {
        try (Lease _ = hold()) {
            assertThat(result(calls.write(key, insert()).timeout(Duration.ofMillis(100), Mono.empty()))).isNull();
        }
        stays(() -> committed() == 0);
        until(() -> !isHeld());
    }

    public void cancelledWorkKeepsItsLockAndCommits() {
        Disposable call = calls.write(key, insert().then(gate.pass()).then(insert())).subscribe();
        gate.awaitWork();
        call.dispose();
        stays(this::isHeld);
        gate.open();
        assertThat(result(calls.plain(key, count()))).isEqualTo(2);
    }

    public void cancelledWorkInItsCallersTransactionStops() {
        Mono<Long> work = calls.limited(key, insert().then(gate.pass()).then(insert()));
        Disposable call = calls.inTransaction(key, work).subscribe();
        gate.awaitWork();
        call.dispose();
        until(() -> locks.holders("limited:" + key, 10).isEmpty());
        gate.open();
        stays(() -> committed() == 0);
    }

    public void cancelledWorkWithATransactionOfItsOwnCommitsAfterTheCallersRollback() {
        Mono<Long> work = calls.writeAlone(key, insert().then(gate.pass()).then(insert()));
        Disposable call = calls.inTransaction(key, insert().then(work)).subscribe();
        gate.awaitWork();
        call.dispose();
        stays(this::isHeld);
        gate.open();
        assertThat(result(calls.plain(key, count()))).isEqualTo(2);
    }

    public void cancelledWorkInItsCallersReadOnlyTransactionKeepsItsLock() {
        Mono<Boolean> work = gate.pass().then(ReactiveLease.get()).map(Lease::isHeld);
        CompletableFuture<Boolean> wasHeld = new CompletableFuture<>();
        Disposable call = calls.inReadOnlyTransaction(key, calls.plain(key, work.doOnNext(wasHeld::complete))).subscribe();
        gate.awaitWork();
        call.dispose();
        stays(this::isHeld);
        gate.open();
        assertThat(result(wasHeld)).isTrue();
        until(() -> !isHeld());
    }

    public void hungWorkThatWasCancelledIsStoppedASecondAfterItsLimit() {
        assertThat(result(calls.brief(key, hangs()).timeout(gate.reached(), Mono.empty()))).isNull();

        // The two callbacks of the loss need not run at the same moment.
        assertThat(Duration.ofNanos(result(stopped) - result(expired))).isGreaterThan(Duration.ofMillis(700));
        until(() -> openTransactions() == 0);
        assertThat(committed()).isZero();
    }

    public void hungWorkIsStoppedOnlyOnceItsSubscriberHasCancelledToo() {
        Disposable call = calls.brief(key, hangs()).subscribe();
        outlastsItsExpiry();
        assertThat(openTransactions()).isOne();

        call.dispose();

        result(stopped);
        until(() -> openTransactions() == 0);
        assertThat(committed()).isZero();
    }

    public void fencedWorkIsNeverStopped() {
        result(calls.briefAndFenced(key, hangs()).timeout(gate.reached(), Mono.empty()));
        outlastsItsExpiry();
        assertThat(loggedAfter(gate::open)).isEqualTo(LeaseLostException.class.getName());
        assertThat(committed()).isZero();
    }

    public void aFailureAfterTheCancellationIsLogged() {
        Disposable call = calls.write(key, insert().then(gate.pass()).then(Mono.error(new ArithmeticException()))).subscribe();
        gate.awaitWork();
        call.dispose();
        assertThat(loggedAfter(gate::open)).isEqualTo(ArithmeticException.class.getName());
        assertThat(committed()).isZero();
    }
}
