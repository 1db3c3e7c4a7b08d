package dev.mortise.lock.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.ClockShim;
import dev.mortise.lock.Holds;
import dev.mortise.lock.Holds.Hold;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;

/** Repeatedly kills the server right after a grant. No token repeats or decreases. */
@Thorough
class AdvisoryCrashTest {
    private static final int CRASHES = TestStore.times(25, 100);
    private static final Duration LEASE = Duration.ofSeconds(30);

    /**
     * The WAL writer is delayed, so each crash loses the asynchronous commits. The server restarts with its clock
     * another hour back, so only the row can make tokens grow. A second client is active during each crash, and only
     * its confirmed results count.
     */
    @Test
    void tokensOutliveCrashes() throws Exception {
        ExecutorService threads = Executors.newCachedThreadPool();
        Optional<ClockShim> shim = ClockShim.compiled();
        Optional<ClockShim.Clock> clock = shim.map(ClockShim::clock);
        try (PostgresServer server = new PostgresServer(
                        clock.map(ClockShim.Clock::environment).orElse(Map.of()), "wal_writer_delay=10s");
                PostgresFixture fixture = new PostgresFixture(server)) {
            LockBackend client = fixture.client("client");
            LockBackend busy = fixture.client("busy");
            AtomicBoolean over = new AtomicBoolean();
            Future<?> traffic = threads.submit(() -> {
                while (!over.get()) {
                    // The lease is shorter than the time between crashes. A lost release leaves an orphaned row, whose
                    // lease restarts with each clock step.
                    Hold hold = fixture.holds.sure(busy, "busy", Duration.ofMillis(200));
                    answered(() -> fixture.holds.release(busy, hold));
                }
                return null;
            });
            List<Long> tokens = new ArrayList<>();
            for (int i = 0; i < CRASHES; i++) {
                Hold hold = fixture.holds.sure(client, "n", LEASE);
                server.kill();
                tokens.add(hold.token);
                Duration behind = Duration.ofHours(-1 - i);
                clock.ifPresent(each -> each.set(behind));
                server.start();
                // The row still has its owner.
                assertThat(answered(() -> client.acquire(Holds.claim("n", LEASE), Duration.ZERO)
                                .grant()
                                .isEmpty()))
                        .isTrue();
                assertThat(answered(() -> fixture.holds.release(client, hold))).isTrue();
            }
            over.set(true);
            traffic.get(60, TimeUnit.SECONDS);
            assertThat(tokens).hasSize(CRASHES).doesNotHaveDuplicates().isSorted();
            fixture.assertSafeHistory();
        } finally {
            threads.shutdownNow();
            shim.ifPresent(ClockShim::close);
        }
    }

    private static boolean answered(java.util.concurrent.Callable<Boolean> call) {
        return await().atMost(Duration.ofSeconds(60))
                .pollInterval(Duration.ofMillis(5))
                .ignoreExceptionsInstanceOf(LockStoreException.class)
                .until(() -> List.of(call.call()), each -> true)
                .get(0);
    }
}
