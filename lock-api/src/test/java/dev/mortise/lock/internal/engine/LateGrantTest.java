package dev.mortise.lock.internal.engine;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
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
import java.util.concurrent.Executor;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A grant that arrives after its lease has ended counts as "held", and the log says why. */
@ExtendWith(QuietLog.class)
class LateGrantTest {
    private static final String WARNING = "had already ended";
    private static final LeaseOptions ONE_SECOND = new LeaseOptions(ofSeconds(1), Nanos.FOREVER);

    private final VirtualTime time = new VirtualTime();
    private final InMemoryBackend memory = new InMemoryBackend(time);
    private final Engine engine = new Engine(new EngineContext(
            TestAccess.API,
            "store",
            memory.guarantees(),
            time,
            new SlowStore(),
            Workers.in(time, TestAccess.API),
            new EngineSettings(ofSeconds(3), ofSeconds(60), "c", 0),
            List.of()));

    @AutoClose
    private final LogLines log = new LogLines();

    private Duration responseTime = ofSeconds(2);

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
            direct.adopt(held, heir, on, done);
        }
    }

    private CompletableFuture<Optional<Lease>> tryOnce(String name) {
        return engine.acquireAsync(name, ONE_SECOND, 0);
    }

    /** The client relies on a lease of 1 s for 988 ms. */
    @ParameterizedTest
    @CsvSource({"987, 0", "988, 1"})
    void onlyAnExpiredGrantIsRefusedWithAWarning(int responseMillis, int warnings) {
        responseTime = ofMillis(responseMillis);
        CompletableFuture<Optional<Lease>> call = tryOnce("a");
        time.advance(responseTime);
        assertThat(call).isCompletedWithValueMatching(lease -> lease.isEmpty() == (warnings == 1));
        assertThat(log.containing(WARNING))
                .hasSize(warnings)
                .allSatisfy(line -> assertThat(line).contains("WARNING", "'a'", "1.0 s", "too short", "two clocks"));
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
            var unused = tryOnce("name" + i);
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
            assertThat(client.lock("a").tryAcquire()).isEmpty();
            await().until(() -> log.containing("VirtualTime").size() == 1);
        }
    }
}
