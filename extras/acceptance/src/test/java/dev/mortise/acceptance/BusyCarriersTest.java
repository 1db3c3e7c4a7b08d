package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Thorough;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Thousands of virtual threads compute under their own locks, while a platform thread holds another. */
@Thorough
@Isolated
class BusyCarriersTest {
    private static final int THREADS = 3_000;

    @ParameterizedTest
    @CsvSource({
        "redis, false",
        "redis, true",
        "redlock, false",
        "etcd, false",
        "zookeeper, false",
        "jdbc, false",
        "mongodb, false"
    })
    void aShortLeaseIsKeptAndEveryCallRuns(String kind, boolean drawsUuids) throws Exception {
        try (LiveBackend store = LiveBackend.start(kind);
                ChildJvm child = ChildJvm.start(
                        List.of("-Djdk.virtualThreadScheduler.parallelism=2", "-Xmx1g"),
                        Application.class,
                        store.uri(),
                        String.valueOf(drawsUuids))) {
            assertThat(child.finish(Duration.ofMinutes(4))).as(child::output).isZero();
            assertThat(child.output()).contains("held: true");
        }
    }

    static final class Application {
        public static void main(String[] arguments) throws Exception {
            if (Boolean.parseBoolean(arguments[1])) {
                Thread.ofPlatform().daemon().start(Application::drawUuids);
            }
            try (LockClient locks = LockClient.connect(arguments[0]);
                    Lease lease =
                            locks.lock("short").withLease(Duration.ofSeconds(2)).acquire();
                    ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
                List<Future<?>> tasks = new ArrayList<>();
                for (int i = 0; i < THREADS; i++) {
                    String name = "task-" + i;
                    tasks.add(threads.submit(() -> {
                        for (int call = 0; call < 3; call++) {
                            locks.lock(name).run(_ -> compute());
                        }
                        return null;
                    }));
                }
                for (Future<?> task : tasks) {
                    task.get();
                }
                System.out.println("held: " + lease.isHeld());
            }
        }

        private static void compute() {
            long end = System.nanoTime() + Duration.ofMillis(2).toNanos();
            while (System.nanoTime() - end < 0) {
                Thread.onSpinWait();
            }
        }

        private static void drawUuids() {
            while (true) {
                var _ = UUID.randomUUID();
            }
        }
    }
}
