package dev.mortise.lock.internal.concurrent;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.internal.Nanos;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.ReentrantLock;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class DeadlineTest {
    private static final Duration LONG = Duration.ofDays(1);

    @AfterEach
    void clearInterrupt() {
        Thread.interrupted();
    }

    @Test
    void extremeLengthsDoNotOverflow() {
        assertThat(Deadline.after(Duration.ofSeconds(Long.MAX_VALUE))
                        .plus(Nanos.FOREVER)
                        .isOver())
                .isFalse();
        assertThat(Deadline.after(Duration.ofSeconds(Long.MIN_VALUE)).left()).isZero();
    }

    @Test
    void aPartEndsNoLaterThanTheWhole() {
        Deadline whole = Deadline.after(LONG);
        assertThat(whole.part(LONG.multipliedBy(2)).end()).isEqualTo(whole.end());
        assertThat(whole.part(0).isOver()).isTrue();
    }

    @Test
    void afterTheDeadlineOnlyAvailableResultsAreReturned() throws Exception {
        Deadline over = Deadline.after(0);
        over.pause(LONG.toNanos());
        assertThat(over.get(CompletableFuture.completedFuture("done"))).isEqualTo("done");
        assertThat(over.await(new CompletableFuture<String>())).isNull();
        assertThatThrownBy(() -> over.get(new CompletableFuture<String>())).isInstanceOf(TimeoutException.class);
        Semaphore permit = new Semaphore(1);
        assertThat(over.await(permit::tryAcquire, () -> false)).isTrue();
        assertThat(over.await(permit::tryAcquire, () -> false)).isFalse();
    }

    @Test
    void cancellationAndInterruptsEndAWait() throws Exception {
        assertThat(Deadline.after(LONG).await(new Semaphore(0)::tryAcquire, () -> true))
                .isFalse();
        Thread.currentThread().interrupt();
        assertThatThrownBy(() -> Deadline.after(LONG).await(new CompletableFuture<String>()))
                .isInstanceOf(InterruptedException.class);
    }

    @Test
    void anEarlierInterruptIsHiddenUntilClose() {
        Thread.currentThread().interrupt();
        try (Deadline deadline = Deadline.uninterruptible(LONG)) {
            assertThat(Thread.currentThread().isInterrupted()).isFalse();
        }
        assertThat(Thread.interrupted()).isTrue();
    }

    @Test
    void anInterruptOfAPartIsRestoredByTheWhole() throws Exception {
        try (Deadline whole = Deadline.uninterruptible(LONG)) {
            Thread.currentThread().interrupt();
            assertThat(whole.part(LONG).await(new Semaphore(1)::tryAcquire, () -> false))
                    .isTrue();
            assertThat(Thread.currentThread().isInterrupted()).isFalse();
        }
        assertThat(Thread.interrupted()).isTrue();
    }

    @Test
    void anUninterruptibleWaitKeepsTheFlag() {
        Thread.currentThread().interrupt();
        assertThat(Deadline.after(LONG).awaitUninterruptibly(new Semaphore(1)::tryAcquire))
                .isTrue();
        assertThat(Thread.interrupted()).isTrue();
    }

    @Test
    void aDeadlineEndsItsLengthAfterItsCreation() {
        long earliest = System.nanoTime() + LONG.toNanos();
        try (Deadline deadline = Deadline.uninterruptible(LONG)) {
            assertThat(deadline.end()).isBetween(earliest, System.nanoTime() + LONG.toNanos());
        }
    }

    @Test
    void anUninterruptibleWaitReportsItsTimeout() {
        assertThat(Deadline.after(0).awaitUninterruptibly(new Semaphore(0)::tryAcquire))
                .isFalse();
    }

    @Test
    void anUninterruptiblePauseLastsUntilTheDeadline() {
        Deadline soon = Deadline.after(Duration.ofMillis(20));
        soon.pauseUninterruptibly(LONG.toNanos());
        assertThat(soon.left()).as("a sleep is rounded to milliseconds").isLessThan(1_000_000);
    }

    @Test
    void anInterruptEndsAPauseAndAWaitForASignal() {
        Deadline deadline = Deadline.after(Duration.ofMinutes(1));
        Thread.currentThread().interrupt();
        assertThatThrownBy(() -> deadline.pause(LONG.toNanos())).isInstanceOf(InterruptedException.class);
        ReentrantLock lock = new ReentrantLock();
        lock.lock();
        Thread.currentThread().interrupt();
        assertThatThrownBy(() -> deadline.awaitSignal(lock.newCondition(), LONG.toNanos()))
                .isInstanceOf(InterruptedException.class);
    }
}
