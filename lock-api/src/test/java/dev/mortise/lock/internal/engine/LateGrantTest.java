package dev.mortise.lock.internal.engine;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.LogLines;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.TestAccess;
import dev.mortise.lock.TimeSource;
import dev.mortise.lock.VirtualTime;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Renewal;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A grant that arrives after its lease has ended counts as a timeout, and the log says why. */
@ExtendWith(QuietLog.class)
class LateGrantTest {
    private static final String WARNING = "had already ended";
    private static final LeaseOptions ONE_SECOND = new LeaseOptions(ofSeconds(1), Nanos.FOREVER);

    private final VirtualTime time = new VirtualTime();
    private final InMemoryBackend memory = new InMemoryBackend(time);
    private final Engine engine = engine(ofSeconds(60));

    @AutoClose
    private final LogLines log = new LogLines();

    private Duration responseTime = ofSeconds(2);
    private Duration adoptionDelay = Duration.ZERO;

    private final class SlowStore implements ScriptedGateway {
        private final Gateway direct = Gateway.to(memory);

        @Override
        public Call acquire(Claim claim, Duration patience, Executor on, Callback<Attempt> done) {
            Attempt attempt = memory.acquire(claim, Duration.ZERO);
            time.schedule(responseTime, () -> done.accept(attempt, null));
            return () -> {};
        }

        @Override
        public void renew(List<Grant> grants, Executor on, Callback<Renewal> done) {
            direct.renew(grants, on, done);
        }

        @Override
        public void release(Claim claim, Executor on, Callback<Boolean> done) {
            direct.release(claim, on, done);
        }

        @Override
        public void adopt(Grant held, Claim heir, Executor on, Callback<Grant> done) {
            time.schedule(adoptionDelay, () -> direct.adopt(held, heir, on, done));
        }
    }

    private Engine engine(Duration outageLimit) {
        return new Engine(new EngineContext(
                TestAccess.API,
                "store",
                memory.guarantees(),
                time,
                new SlowStore(),
                Workers.in(time, TestAccess.API),
                new EngineSettings(ofSeconds(3), outageLimit, "c", 0),
                List.of()));
    }

    private static void assertLate(CompletableFuture<Optional<Lease>> call) {
        assertThat(call)
                .failsWithin(Duration.ZERO)
                .withThrowableOfType(ExecutionException.class)
                .havingCause()
                .withMessageContainingAll("'a'", WARNING)
                .matches(failure -> failure instanceof LockStoreException known && known.isTransient());
    }

    private CompletableFuture<Optional<Lease>> tryOnce(String name) {
        return engine.acquireAsync(name, ONE_SECOND, 0);
    }

    /** The client relies on a lease of 1 s for 988 ms. */
    @Test
    void aGrantJustInTimeIsALease() {
        responseTime = ofMillis(987);
        CompletableFuture<Optional<Lease>> call = tryOnce("a");
        time.advance(responseTime);
        assertThat(call).isCompletedWithValueMatching(Optional::isPresent);
        assertThat(log.containing(WARNING)).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"0, 60", "500, 60", "0, 0", "500, 0"})
    void aTryThatEndsWithAnExpiredGrantThrowsAndFreesTheLock(int patienceMillis, int outageLimitSeconds) {
        responseTime = ofMillis(988);
        CompletableFuture<Optional<Lease>> call = engine(ofSeconds(outageLimitSeconds))
                .acquireAsync("a", ONE_SECOND, ofMillis(patienceMillis).toNanos());
        time.advance(responseTime);
        assertLate(call);
        assertThat(memory.holder("a")).isEmpty();
        assertThat(log.containing(WARNING)).singleElement().asString().contains("WARNING", "1.0 s", "longer lease");
    }

    @ParameterizedTest
    @CsvSource({"10, 60", "10, 0", "-1, 60", "-1, 0"})
    void aWaitWithPatienceLeftTriesAgain(int patienceSeconds, int outageLimitSeconds) {
        long patience =
                patienceSeconds < 0 ? Nanos.FOREVER : ofSeconds(patienceSeconds).toNanos();
        CompletableFuture<Optional<Lease>> call =
                engine(ofSeconds(outageLimitSeconds)).acquireAsync("a", ONE_SECOND, patience);
        time.advance(ofSeconds(1));
        responseTime = ofMillis(1);
        time.advance(ofMillis(1500));
        assertThat(call).isCompletedWithValueMatching(Optional::isPresent);
    }

    @Test
    void aWaitBehindAnExpiredGrantThrowsToo() {
        var _ = engine.acquireAsync("a", ONE_SECOND, Nanos.FOREVER);
        CompletableFuture<Optional<Lease>> behind =
                engine.acquireAsync("a", ONE_SECOND, ofSeconds(3).toNanos());
        time.advance(ofSeconds(3));
        assertLate(behind);
    }

    /** A hold that one lease covers is adopted if its grant comes too late for that. */
    @Test
    void aGrantThatEndsBeforeItsAdoptionThrows() {
        responseTime = ofMillis(900);
        adoptionDelay = ofSeconds(1);
        CompletableFuture<Optional<Lease>> call = engine.acquireAsync(
                "a", new LeaseOptions(ofSeconds(1), ofSeconds(1).toNanos()), 0);
        time.advance(ofSeconds(2));
        assertLate(call);
    }

    @Test
    void aGrantThatIsRevokedBeforeItsAdoptionCountsAsHeld() {
        responseTime = ofMillis(900);
        CompletableFuture<Optional<Lease>> call = engine.acquireAsync(
                "a", new LeaseOptions(ofSeconds(1), ofSeconds(1).toNanos()), 0);
        time.advance(ofMillis(1));
        assertThat(memory.evict("a")).isTrue();
        time.advance(responseTime);
        assertThat(call).isCompletedWithValue(Optional.empty());
    }

    @Test
    void aCancelledWaitCausesNoWarning() {
        tryOnce("a").cancel(false);
        time.advance(ofSeconds(20));
        assertThat(log.containing(WARNING)).isEmpty();
    }

    @Test
    void furtherLateGrantsAreCountedAndTheCloseLogsTheCount() {
        for (int i = 0; i < 20; i++) {
            var _ = tryOnce("name" + i);
        }
        time.advance(ofSeconds(5));
        assertThat(log.containing(WARNING)).hasSize(1);
        engine.close(() -> {});
        time.advance(Duration.ZERO);
        assertThat(log.containing(WARNING)).hasSize(2).last().asString().contains("19 more grants");
    }

    @Test
    void aStoreWithAClockOfItsOwnCausesTheWarning() throws Exception {
        TimeSource behind = new TimeSource() {
            @Override
            public long nanoTime() {
                return System.nanoTime() - Duration.ofHours(1).toNanos();
            }

            @Override
            public void schedule(Duration delay, Runnable task) {}
        };
        try (LockClient client = LockClient.builder(new InMemoryBackend(behind)).build()) {
            assertThatThrownBy(client.lock("a")::tryAcquire).hasMessageContaining("VirtualTime");
            await().until(() -> log.containing("VirtualTime").size() == 1);
        }
    }
}
