package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Thorough;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** An application interrupts its workers, as {@code shutdownNow} does, and then closes their client. */
@Thorough
@ExtendWith(QuietLog.class)
class InterruptedWorkersTest {
    private static final int WORKERS = 24;

    @ParameterizedTest
    @CsvSource({"redis,''", "redlock,''", "etcd,''", "zookeeper,''", "jdbc,''", "jdbc,&strategy=table", "mongodb,''"})
    void aWorkerSeesAnInterruptExactlyIfTheApplicationSentOne(String kind, String options) throws Exception {
        try (LiveBackend store = LiveBackend.start(kind);
                LockClient holder = connect(store.uri() + options)) {
            List<Lease> held = new ArrayList<>();
            for (int i = 0; i < WORKERS; i++) {
                held.add(holder.lock("name-" + i).acquire());
            }
            closeUnderWorkers(store, connect(store.uri() + options), /* awaitFirstResponse= */ false);
            closeUnderWorkers(store, connect(store.uri() + options), /* awaitFirstResponse= */ true);
            assertThat(held).allMatch(Lease::isHeld);
        }
    }

    private static LockClient connect(String uri) {
        return LockClient.connect(uri, Map.of("call-timeout", "7s"));
    }

    /** Interrupts every second worker. The store is paused, so each is still in its call when the client closes. */
    private static void closeUnderWorkers(LiveBackend store, LockClient locks, boolean awaitFirstResponse)
            throws Exception {
        Queue<Thread> sawInterrupt = new ConcurrentLinkedQueue<>();
        List<Thread> workers = new ArrayList<>();
        List<Thread> interrupted = new ArrayList<>();
        Lease own = locks.lock("own").acquire();
        if (awaitFirstResponse) {
            store.signal("STOP");
        }
        for (int i = 0; i < WORKERS; i++) {
            String name = "name-" + i;
            Thread worker = new Thread(() -> {
                if (endsByInterrupt(locks, name)) {
                    sawInterrupt.add(Thread.currentThread());
                }
            });
            worker.start();
            workers.add(worker);
            if (i % 2 == 0) {
                interrupted.add(worker);
            }
        }
        awaitBlocked(workers);
        store.signal("STOP");
        CompletableFuture<Void> closed;
        try {
            interrupted.forEach(Thread::interrupt);
            awaitBlocked(workers);
            closed = CompletableFuture.runAsync(locks::close);
            await().until(() -> !own.isHeld());
        } finally {
            store.signal("CONT");
        }
        closed.get();
        await().atMost(Duration.ofMinutes(1)).until(() -> workers.stream().noneMatch(Thread::isAlive));
        assertThat(sawInterrupt)
                .as("awaitFirstResponse=%s", awaitFirstResponse)
                .containsExactlyInAnyOrderElementsOf(interrupted);
    }

    private static boolean endsByInterrupt(LockClient locks, String name) {
        try {
            locks.lock(name).run(lease -> {});
        } catch (InterruptedException e) {
            return true;
        } catch (RuntimeException e) {
            // The client is closed, so only the flag can show an interrupt.
        }
        return Thread.interrupted();
    }

    /** Waits until each thread was seen parked, in a socket's read, or ended. */
    private static void awaitBlocked(List<Thread> threads) {
        List<Thread> running = new ArrayList<>(threads);
        await().pollDelay(Duration.ofMillis(100)).until(() -> {
            running.removeIf(thread -> {
                StackTraceElement[] stack = thread.getStackTrace();
                return stack.length == 0
                        ? !thread.isAlive()
                        : stack[0].getMethodName().matches("park|poll|read0|(wait|sleep).*");
            });
            return running.isEmpty();
        });
    }
}
