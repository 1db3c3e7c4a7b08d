package dev.mortise.lock.internal.call;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.internal.concurrent.Threads;
import dev.mortise.lock.internal.concurrent.Turnstile;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Every test begins with a lone call that hangs, and with a batch in flight. */
@Timeout(60)
class CombinerTest {
    private static final Duration LONG = Duration.ofMinutes(5);

    private final List<List<String>> batches = new CopyOnWriteArrayList<>();
    private final Semaphore responses = new Semaphore(0);
    private final CountDownLatch end = new CountDownLatch(1);
    private final Combiner<String, String> combiner =
            new Combiner<>("test-batch", 1, Duration.ofSeconds(1), this::send);
    private Caller inFlight;

    private record Caller(Thread thread, FutureTask<String> result) {}

    private List<Optional<String>> send(List<String> requests, Deadline deadline)
            throws StoreFailure, InterruptedException {
        batches.add(requests);
        responses.acquire();
        if (requests.contains("lost")) {
            throw StoreFailure.unavailable("no response", "retry", Effect.POSSIBLE);
        }
        if (requests.contains("bug")) {
            throw new AssertionError();
        }
        return requests.stream()
                .map(each -> each.equals("odd") ? Optional.<String>empty() : Optional.of(each + " in a batch"))
                .toList();
    }

    private static Caller start(Callable<String> call) {
        FutureTask<String> result = new FutureTask<>(call);
        Thread thread = Threads.start("test-caller", result);
        await().pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(2))
                .until(() -> result.isDone() || thread.getState() == Thread.State.TIMED_WAITING);
        return new Caller(thread, result);
    }

    private Caller call(String request, int bytes, Duration limit) {
        return start(() -> combiner.call(request, bytes, Deadline.after(limit), () -> request + " alone")
                + (Thread.interrupted() ? ", interrupted" : ""));
    }

    private Caller call(String request) {
        return call(request, 1, LONG);
    }

    @BeforeEach
    void occupy() {
        start(() -> combiner.call(
                "lone", 1, Deadline.after(LONG), () -> "" + Deadline.after(LONG).awaitInOrder(end::await)));
        inFlight = call("first");
        await().until(() -> batches.equals(List.of(List.of("first"))));
    }

    @AfterEach
    void close() {
        end.countDown();
        responses.release(100);
        combiner.close();
    }

    @Test
    void queuedCallsGoTogetherInOrderAndKeepTheirResults() throws Exception {
        List<Caller> callers = List.of(call("b"), call("odd"), call("a"));
        responses.release(2);

        assertThat(callers.get(0).result.get()).isEqualTo("b in a batch");
        assertThat(callers.get(1).result.get()).isEqualTo("odd alone");
        assertThat(callers.get(2).result.get()).isEqualTo("a in a batch");
        assertThat(batches).containsExactly(List.of("first"), List.of("b", "odd", "a"));
    }

    @Test
    void aBatchHasALimitedSize() throws Exception {
        call("a", 20_000, LONG);
        call("b", 20_000, LONG);
        Caller last = call("c");
        responses.release(3);

        assertThat(last.result.get()).isEqualTo("c in a batch");
        assertThat(batches).containsExactly(List.of("first"), List.of("a", "b"), List.of("c"));
    }

    @Test
    void anInterruptWithdrawsAQueuedCallAndStaysSetOnOneInFlight() throws Exception {
        Caller queued = call("a");
        Caller other = call("b");
        queued.thread.interrupt();
        inFlight.thread.interrupt();
        assertThatThrownBy(queued.result::get).hasCauseInstanceOf(InterruptedException.class);
        await().until(() -> !inFlight.thread.isInterrupted());
        responses.release(2);

        assertThat(inFlight.result.get()).isEqualTo("first in a batch, interrupted");
        assertThat(other.result.get()).isEqualTo("b in a batch");
        assertThat(batches).containsExactly(List.of("first"), List.of("b"));
    }

    @Test
    void aTimeoutInTheQueueHasNoEffectAndOneInFlightIsUnknown() {
        assertFails(call("a", 1, Duration.ofMillis(900)), false);
        Caller sent = call("b", 1, Duration.ofSeconds(3));
        responses.release();

        assertFails(sent, true);
        assertThat(batches).containsExactly(List.of("first"), List.of("b"));
    }

    @Test
    void aCallThatIsNearItsDeadlineDoesNotShortenABatch() throws Exception {
        assertThat(call("a", 1, Duration.ofMillis(100)).result.get()).isEqualTo("a alone");
    }

    @Test
    void aFailedBatchFailsAllItsCallsAndNoLaterOne() throws Exception {
        for (String cause : List.of("lost", "bug")) {
            List<Caller> callers = List.of(call("a"), call(cause));
            responses.release(2);
            callers.forEach(each -> assertFails(each, true));
            assertThat(inFlight.result.get()).isEqualTo("first in a batch");
            int sent = batches.size();
            inFlight = call("first");
            await().until(() -> batches.size() > sent);
        }
    }

    @Test
    void aTurnstileKeepsTheOrderAndSharesItsPermits() throws Exception {
        Semaphore permits = new Semaphore(0, true);
        Turnstile crowded = new Turnstile(permits);
        List<String> order = new CopyOnWriteArrayList<>();
        List<Caller> callers = new ArrayList<>();
        for (String name : List.of("a", "b", "c", "urgent")) {
            Turnstile turnstile = name.equals("urgent") ? new Turnstile(permits) : crowded;
            callers.add(start(() -> "" + (turnstile.enter(Deadline.after(LONG), () -> false) && order.add(name))));
        }
        for (int i = 1; i <= callers.size(); i++) {
            int entered = i;
            permits.release();
            await().until(() -> order.size() == entered);
        }

        assertThat(order).containsSubsequence("a", "b", "c").containsSubsequence("urgent", "c");
    }

    private static void assertFails(Caller caller, boolean effect) {
        assertThatThrownBy(caller.result::get)
                .cause()
                .isInstanceOfSatisfying(
                        StoreFailure.class,
                        e -> assertThat(e.mayHaveTakenEffect()).isEqualTo(effect));
    }
}
