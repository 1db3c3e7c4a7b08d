package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.shedlock.MortiseLockProvider;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The instance that runs a ShedLock task is paused, on the stores whose lease is shorter than {@code lockAtMostFor}. */
@Thorough
class PausedShedLockTest {
    private static final Map<String, String> SHORT_LEASE = Map.of("lease", "4s");
    private static final Duration AT_MOST = Duration.ofSeconds(16);

    private static Optional<SimpleLock> lock(LockProvider provider) {
        return provider.lock(new LockConfiguration(Instant.now(), "report", AT_MOST, Duration.ZERO));
    }

    @ParameterizedTest
    @ValueSource(strings = {"etcd", "zookeeper", "redlock"})
    void aSecondRunBeginsOnlyAfterTheLongestHold(String kind) throws Exception {
        try (LiveBackend backend = LiveBackend.start(kind);
                LockClient client = LockClient.connect(backend.uri(), SHORT_LEASE);
                ChildJvm first = ChildJvm.start(PausedShedLockTest.class, backend.uri())) {
            String line;
            do {
                line = Objects.requireNonNull(first.line(Duration.ofMinutes(1)), first::output);
            } while (!line.startsWith("began "));
            first.signal("STOP");

            LockProvider second = new MortiseLockProvider(client);
            SimpleLock next = await().atMost(Duration.ofMinutes(1))
                    .until(() -> lock(second), Optional::isPresent)
                    .orElseThrow();
            Instant began = Instant.now();
            next.unlock();
            first.kill();

            assertThat(began)
                    .isAfter(Instant.parse(line.substring("began ".length())).plus(AT_MOST));
        }
    }

    public static void main(String[] arguments) throws InterruptedException {
        LockProvider provider = new MortiseLockProvider(LockClient.connect(arguments[0], SHORT_LEASE));
        Instant began = Instant.now();
        var _ = lock(provider).orElseThrow();
        System.out.println("began " + began);
        Thread.currentThread().join();
    }
}
