package dev.mortise.lock.internal.call;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.internal.concurrent.Threads;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** How batches adapt to a slow store. A lone call hangs throughout, so that all others are batched. */
@Timeout(60)
class AdaptiveBatchesTest {
    private static final Duration CALL_TIMEOUT = Duration.ofMillis(400);
    private static final Duration LONG = Duration.ofMinutes(5);

    private final List<Integer> sizes = new CopyOnWriteArrayList<>();
    private final Semaphore responses = new Semaphore(0);
    private final CountDownLatch end = new CountDownLatch(1);
    private Combiner<String, String> combiner = Combiner.ofAcquires("test-batch", 1, CALL_TIMEOUT, this::send);

    private List<Optional<String>> send(List<String> requests, Deadline deadline)
            throws StoreFailure, InterruptedException {
        sizes.add(requests.size());
        responses.acquire();
        if (requests.contains("times out")) {
            Deadline.after(CALL_TIMEOUT).pause(CALL_TIMEOUT.toNanos());
            throw StoreFailure.unavailable("no response", "retry", Effect.POSSIBLE);
        }
        return requests.stream().map(Optional::of).toList();
    }

    private static FutureTask<String> start(Callable<String> call) {
        FutureTask<String> result = new FutureTask<>(call);
        Thread thread = Threads.start("test-caller", result);
        await().pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(1))
                .until(() -> result.isDone() || thread.getState() == Thread.State.TIMED_WAITING);
        return result;
    }

    private List<FutureTask<String>> queue(int calls, String request) {
        return Stream.generate(() -> start(() -> combiner.call(request, 1, Deadline.after(LONG), () -> "alone")))
                .limit(calls)
                .toList();
    }

    private void startLoneCall() {
        var unused = start(() -> combiner.call(
                "lone", 1, Deadline.after(LONG), () -> "" + Deadline.after(LONG).awaitInOrder(end::await)));
    }

    /** Leaves a batch of 40 calls in flight, which will time out. */
    private List<FutureTask<String>> sendDoomedBatch() {
        startLoneCall();
        queue(1, "first");
        await().until(() -> sizes.size() == 1);
        List<FutureTask<String>> doomed = queue(40, "times out");
        responses.release();
        await().until(() -> sizes.size() == 2);
        return doomed;
    }

    private List<Integer> sizesAfterATimeout() throws Exception {
        return sizesAfterATimeout(30);
    }

    /** All the calls are queued before the timeout, so the sender is never idle. */
    private List<Integer> sizesAfterATimeout(int calls) throws Exception {
        sendDoomedBatch();
        List<FutureTask<String>> later = queue(calls, "later");
        responses.release(1 + calls);
        for (FutureTask<String> call : later) {
            assertThat(call.get()).isEqualTo("later");
        }
        return sizes.subList(2, sizes.size());
    }

    @AfterEach
    void finish() {
        end.countDown();
        responses.release(100);
        combiner.close();
    }

    @Test
    void aTimeoutHalvesTheBatchesOfAcquires() throws Exception {
        assertThat(sizesAfterATimeout()).containsExactly(20, 10);
    }

    @Test
    void aTimeoutHalvesTheBatchesOfReleases() throws Exception {
        combiner = Combiner.ofReleases("test-batch", 1, CALL_TIMEOUT, this::send);
        assertThat(sizesAfterATimeout()).containsExactly(20, 10);
    }

    @Test
    void batchesOfAcquiresGrowAgainUnderContinuousLoad() throws Exception {
        assertRepeatedGrowth(sizesAfterATimeout(150));
    }

    @Test
    void batchesOfReleasesGrowAgainUnderContinuousLoad() throws Exception {
        combiner = Combiner.ofReleases("test-batch", 1, CALL_TIMEOUT, this::send);
        assertRepeatedGrowth(sizesAfterATimeout(150));
    }

    /** Expects no exact sizes, because a pause of this process makes a batch slow. */
    private static void assertRepeatedGrowth(List<Integer> batches) {
        assertThat(IntStream.range(1, batches.size()).filter(i -> batches.get(i) > batches.get(i - 1)))
                .as("batches that are larger than the one before, in %s", batches)
                .hasSizeGreaterThan(1);
    }

    @Test
    void aTimeoutLeavesOtherBatchesWhole() throws Exception {
        combiner = new Combiner<>("test-batch", 1, CALL_TIMEOUT, this::send);
        assertThat(sizesAfterATimeout()).containsExactly(30);
    }

    @Test
    void afterATimeoutACallWithLittleTimeLeftIsNotSent() {
        FutureTask<String> doomed = sendDoomedBatch().get(0);
        responses.release(10);
        assertThatThrownBy(doomed::get).hasCauseInstanceOf(StoreFailure.class);

        Deadline belowHalf = Deadline.after(CALL_TIMEOUT.dividedBy(2).minusMillis(1));
        try {
            // If this thread is delayed, the call has less than a quarter left, and runs alone.
            assertThat(combiner.call("late", 1, belowHalf, () -> "alone")).isEqualTo("alone");
        } catch (StoreFailure | InterruptedException e) {
            assertThat(e).hasMessageContaining("earlier calls of this client");
        }
        assertThat(sizes).containsExactly(1, 40);
    }

    @Test
    void aPauseThatCatchesEverySenderShedsNoCall() throws Exception {
        Duration timeout = Duration.ofSeconds(2);
        combiner = Combiner.ofAcquires("test-batch", 8, timeout, this::send);
        startLoneCall();
        List<FutureTask<String>> caught = new ArrayList<>();
        while (caught.size() < 8) {
            caught.addAll(queue(1, "caught"));
            await().until(() -> sizes.size() == caught.size());
        }
        Deadline.after(timeout).pause(timeout.toNanos() * 2 / 5);
        responses.release(9);
        for (FutureTask<String> call : caught) {
            call.get();
        }
        Deadline belowHalf = Deadline.after(timeout.dividedBy(2).minusMillis(1));
        assertThat(combiner.call("late", 1, belowHalf, () -> "late")).isEqualTo("late");
    }
}
